-- Which files of an eviction its copy lacked when it was last checked, by content.
CREATE TABLE archive_evicted_checks (
  job_no      INTEGER PRIMARY KEY REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  daemon_no   INTEGER NOT NULL, -- of the copy
  resource_id TEXT    NOT NULL,
  copy_state  TEXT    NOT NULL, -- of the folder that was checked; '' if it was not there
  missing     BLOB    NOT NULL, -- folder.Encode
  dismissed   BLOB    NOT NULL  -- folder.Encode: those of the missing files that raise no alert
) STRICT;
