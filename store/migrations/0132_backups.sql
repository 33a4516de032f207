-- A backup goes from a root of its policy's source to a root of a daemon. The destination has all that is needed to restore it.
CREATE TABLE archive_backups (
  backup_no   INTEGER PRIMARY KEY,
  id          BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  batch_no    INTEGER NOT NULL REFERENCES archive_policies (batch_no) ON DELETE CASCADE,
  source_root TEXT    NOT NULL,
  upstream    TEXT,                         -- the name of the backup in that root that it replicates; NULL: it scans the root
  target      BLOB    NOT NULL CHECK (length(target) = 16), -- the ID of a daemon
  target_root TEXT    NOT NULL,
  progress    TEXT    NOT NULL DEFAULT '{}' -- JSON: what its runs and scrubs have found, and what users have decided
) STRICT;

-- A cache of the destination's list.
CREATE TABLE archive_snapshots (
  backup_no INTEGER NOT NULL REFERENCES archive_backups (backup_no) ON DELETE CASCADE,
  number    INTEGER NOT NULL,
  taken_at  INTEGER NOT NULL, -- by the destination's clock
  files     INTEGER NOT NULL,
  bytes     INTEGER NOT NULL,
  lost      INTEGER NOT NULL, -- the files of the snapshot before that it has replaced or removed
  pinned    INTEGER NOT NULL, -- the number of the snapshot at which the plain copy stays; 0: it shows this one
  PRIMARY KEY (backup_no, number)
) STRICT, WITHOUT ROWID;

CREATE TABLE archive_restores (
  id         BLOB    PRIMARY KEY NOT NULL CHECK (length(id) = 16),
  state      TEXT    NOT NULL CHECK (state IN ('previewing', 'previewed', 'refused', 'running', 'completed', 'failed', 'undoing', 'undone')),
  plan       TEXT    NOT NULL, -- JSON: what goes where, and how that has gone
  created_by TEXT    NOT NULL,
  created_at INTEGER NOT NULL,
  updated_at INTEGER NOT NULL
) STRICT;

INSERT INTO archive_backups (id, batch_no, source_root, target, target_root)
SELECT b.id, batch_no, rule ->> '$.on[0].root', unhex(rule ->> '$.on[0].daemon', '-'), rule ->> '$.on[0].root'
FROM archive_policies JOIN archive_batches b USING (batch_no) WHERE rule ->> '$.backup' IS NOT NULL ORDER BY batch_no;
