ALTER TABLE archive_copies ADD COLUMN whole_at INTEGER;
ALTER TABLE archive_policy_content ADD COLUMN fate TEXT NOT NULL DEFAULT '' CHECK (fate IN ('', 'deleted', 'suspect'));
ALTER TABLE archive_policy_content ADD COLUMN behind_at INTEGER;

-- How a copy stands to a folder, file by file. A row holds while both are listed in these states.
CREATE TABLE archive_comparisons (
  daemon_no        INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  resource_id      TEXT    NOT NULL,
  copy_daemon_no   INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  copy_resource_id TEXT    NOT NULL,
  policy_no        INTEGER NOT NULL,            -- whose patterns it goes by; 0: those of system litter
  job_no           INTEGER NOT NULL,            -- not 0: it is about the files that this eviction has released
  content          TEXT    NOT NULL,            -- the key of the folder
  source_state     TEXT    NOT NULL DEFAULT '', -- '': it is still to be made
  copy_state       TEXT    NOT NULL DEFAULT '',
  difference       TEXT    NOT NULL DEFAULT '{}',
  compared_at      INTEGER NOT NULL,
  behind_since     INTEGER,                     -- the first of the comparisons in a row by which the copy lacks files
  PRIMARY KEY (daemon_no, resource_id, copy_daemon_no, copy_resource_id, policy_no, job_no)
) STRICT, WITHOUT ROWID;

CREATE INDEX archive_comparisons_by_content ON archive_comparisons (content);
CREATE INDEX archive_comparisons_by_copy ON archive_comparisons (copy_daemon_no, copy_resource_id);

-- The paths that the copy of a folder has from a source. A row also says that the copy is adopted.
CREATE TABLE archive_mirrors (
  daemon_no        INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  path             TEXT    NOT NULL, -- root, directory and name
  source_daemon_no INTEGER NOT NULL,
  revision         INTEGER NOT NULL,
  disks            TEXT    NOT NULL, -- the source's root mark and mounts at the last job, one to a line
  paths            BLOB    NOT NULL, -- folder.PathSet
  PRIMARY KEY (daemon_no, path, source_daemon_no)
) STRICT;

-- What the eviction of a folder releases. The purge and later refreshes go by it.
CREATE TABLE archive_evicted_files (
  job_no      INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  part        INTEGER NOT NULL,
  daemon_no   INTEGER NOT NULL,
  resource_id TEXT    NOT NULL,
  files       BLOB    NOT NULL, -- folder.Encode
  PRIMARY KEY (job_no, part)
) STRICT;

CREATE INDEX archive_evicted_files_by_source ON archive_evicted_files (daemon_no, resource_id);
