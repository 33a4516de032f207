ALTER TABLE archive_held_refreshes ADD COLUMN takes_new INTEGER NOT NULL DEFAULT 0 CHECK (takes_new IN (0, 1));

CREATE TABLE archive_held_changes (
  batch_no    INTEGER NOT NULL REFERENCES archive_policies (batch_no) ON DELETE CASCADE,
  resource_id TEXT    NOT NULL,
  root_id     TEXT    NOT NULL,
  content     TEXT    NOT NULL,
  passed      INTEGER NOT NULL CHECK (passed IN (0, 1)),
  why         TEXT    NOT NULL,
  held_at     INTEGER NOT NULL,
  approved    INTEGER NOT NULL CHECK (approved IN (0, 1)),
  PRIMARY KEY (batch_no, resource_id)
) STRICT, WITHOUT ROWID;
