-- The last reading of each copy, and how its files have changed since (archive 11.4).
CREATE TABLE readings (
  resource_id TEXT    PRIMARY KEY NOT NULL,
  version     INTEGER NOT NULL, -- raised by each write
  state       TEXT    NOT NULL, -- JSON
  due         INTEGER NOT NULL CHECK (due IN (0, 1)), -- a scrub is to be queued
  missing_at  INTEGER           -- when a listing lacked the copy; NULL once it was read again
) STRICT;

CREATE INDEX readings_due ON readings (due) WHERE due = 1;

-- Each file as it was when it was read.
CREATE TABLE read_files (
  resource_id TEXT    NOT NULL REFERENCES readings (resource_id) ON DELETE CASCADE,
  path        TEXT    NOT NULL,
  disk        TEXT    NOT NULL, -- below the root
  size        INTEGER NOT NULL, -- -1: it was seen changed or missing
  mtime_ns    INTEGER NOT NULL,
  inode       INTEGER NOT NULL,
  ctime_ns    INTEGER NOT NULL,
  PRIMARY KEY (resource_id, path)
) STRICT, WITHOUT ROWID;

CREATE INDEX read_files_by_inode ON read_files (inode);
