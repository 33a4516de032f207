ALTER TABLE commands ADD COLUMN on_hold INTEGER NOT NULL DEFAULT 0;
ALTER TABLE automation_runs ADD COLUMN on_hold INTEGER NOT NULL DEFAULT 0;
ALTER TABLE pending_fires ADD COLUMN on_hold INTEGER NOT NULL DEFAULT 0;
ALTER TABLE pending_fires ADD COLUMN approved INTEGER NOT NULL DEFAULT 0;
CREATE INDEX pending_fires_on_hold ON pending_fires (scheduled_for) WHERE on_hold = 1;
ALTER TABLE archive_jobs ADD COLUMN held_at INTEGER;
ALTER TABLE archive_policies ADD COLUMN restored_at INTEGER;

CREATE TABLE archive_held_evictions (
  id         BLOB    PRIMARY KEY NOT NULL CHECK (length(id) = 16),
  batch_no   INTEGER NOT NULL REFERENCES archive_policies (batch_no) ON DELETE CASCADE,
  content    TEXT    NOT NULL,
  name       TEXT    NOT NULL,
  state      TEXT    NOT NULL CHECK (state IN ('held', 'absent', 'approved', 'skipped')),
  changed_at INTEGER NOT NULL,
  UNIQUE (content, batch_no)
) STRICT;
CREATE INDEX archive_held_evictions_open ON archive_held_evictions (batch_no, name) WHERE state = 'held';
