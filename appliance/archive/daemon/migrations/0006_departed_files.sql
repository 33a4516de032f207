-- Recorded files that have left their paths. A folder in which they turn up inherits their digests, and is scrubbed (archive 11).
CREATE TABLE departed_files (
  sha256   TEXT    NOT NULL,
  mtime_ns INTEGER NOT NULL,
  path     TEXT    NOT NULL,
  size     INTEGER NOT NULL,
  inode    INTEGER NOT NULL, -- 0: not known
  left_at  INTEGER NOT NULL,
  PRIMARY KEY (sha256, mtime_ns, path)
) STRICT, WITHOUT ROWID;

CREATE INDEX departed_files_by_mtime ON departed_files (mtime_ns, size);

CREATE INDEX departed_files_by_age ON departed_files (left_at);
