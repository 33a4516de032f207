-- The evicted files that an approved refresh replaces or removes at a copy. From its commit on, policies no longer expect them.
CREATE TABLE archive_superseded_files (
  job_no INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  part   INTEGER NOT NULL,
  name   TEXT    NOT NULL, -- of the folder
  files  BLOB    NOT NULL, -- folder.Encode
  PRIMARY KEY (job_no, part)
) STRICT;

CREATE INDEX archive_superseded_files_by_name ON archive_superseded_files (name);

-- The copies whose history is from a backup, and that have not been compared with their source since the restore.
CREATE TABLE archive_restored_mirrors (
  daemon_no        INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  path             TEXT    NOT NULL,
  source_daemon_no INTEGER NOT NULL,
  restored_at      INTEGER NOT NULL,
  PRIMARY KEY (daemon_no, path, source_daemon_no)
) STRICT, WITHOUT ROWID;

-- Files that a source lacked after a restore. They count as evicted unless a user approves their removal.
CREATE TABLE archive_held_removals (
  id           BLOB    PRIMARY KEY NOT NULL CHECK (length(id) = 16),
  daemon_no    INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  resource_id  TEXT    NOT NULL,
  name         TEXT    NOT NULL, -- of the folder
  summary      TEXT    NOT NULL, -- folder.Group
  after_job_no INTEGER NOT NULL, -- the last job before they were found
  state        TEXT    NOT NULL CHECK (state IN ('held', 'approved', 'skipped')),
  held_at      INTEGER NOT NULL,
  decided_at   INTEGER
) STRICT;

CREATE TABLE archive_held_removal_files (
  id    BLOB    NOT NULL REFERENCES archive_held_removals (id) ON DELETE CASCADE,
  part  INTEGER NOT NULL,
  files BLOB    NOT NULL, -- folder.Encode
  PRIMARY KEY (id, part)
) STRICT;

CREATE INDEX archive_held_removals_by_source ON archive_held_removals (daemon_no, resource_id);
