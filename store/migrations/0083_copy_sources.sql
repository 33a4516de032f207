ALTER TABLE archive_mirrors RENAME TO archive_mirrors_old;

CREATE TABLE archive_mirrors (
  daemon_no        INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  path             TEXT    NOT NULL,
  source_daemon_no INTEGER NOT NULL,
  revision         INTEGER NOT NULL,
  disks            TEXT    NOT NULL,
  paths            BLOB    NOT NULL,
  source_dir       TEXT    NOT NULL,
  PRIMARY KEY (daemon_no, path, source_daemon_no, source_dir)
) STRICT;

-- The server fills in source_dir when it starts, because SQL cannot read the stored inventories.
INSERT INTO archive_mirrors SELECT daemon_no, path, source_daemon_no, revision, disks, paths, '' FROM archive_mirrors_old ORDER BY rowid;

DROP TABLE archive_mirrors_old;

CREATE TABLE archive_mixed_copies (
  daemon_no INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  path      TEXT    NOT NULL,
  sources   TEXT    NOT NULL,
  PRIMARY KEY (daemon_no, path)
) STRICT, WITHOUT ROWID;
