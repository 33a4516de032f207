-- The evicted files that an approved refresh replaces or removes at a copy. From its commit on, policies no longer expect them.
CREATE TABLE archive_superseded_files (
  job_no INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  part   INTEGER NOT NULL,
  name   TEXT    NOT NULL, -- of the folder
  files  BLOB    NOT NULL, -- folder.Encode
  PRIMARY KEY (job_no, part)
) STRICT;

CREATE INDEX archive_superseded_files_by_name ON archive_superseded_files (name);
