-- The files that a job turns into versions although they may be the last copy.
CREATE TABLE archive_guarded_versions (
  job_no  INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  evicted INTEGER NOT NULL CHECK (evicted IN (0, 1)), -- 0: the server cannot tell
  part    INTEGER NOT NULL,
  files   BLOB    NOT NULL, -- folder.Encode
  PRIMARY KEY (job_no, evicted, part)
) STRICT;

-- Files that only a copy had after a restore, and that no removal lists. They may have been evicted since the backup.
CREATE TABLE archive_doubtful_files (
  part  INTEGER PRIMARY KEY,
  files BLOB    NOT NULL -- folder.Encode
) STRICT;

-- The histories from a backup whose doubtful files are stored, although the mark stays until a policy refreshes the copy.
ALTER TABLE archive_restored_mirrors ADD COLUMN compared INTEGER NOT NULL DEFAULT 0 CHECK (compared IN (0, 1));

-- Versions of a copy that may be the last copy of evicted files. They expire only if a user approves.
CREATE TABLE archive_held_versions (
  id          BLOB    PRIMARY KEY NOT NULL CHECK (length(id) = 16),
  daemon_no   INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  resource_id TEXT    NOT NULL,
  name        TEXT    NOT NULL, -- of the folder
  summary     TEXT    NOT NULL, -- folder.Group
  first_ns    INTEGER NOT NULL, -- when the first and the last of them were retired, exactly as the daemon says
  last_ns     INTEGER NOT NULL,
  state       TEXT    NOT NULL CHECK (state IN ('held', 'approved', 'skipped')),
  held_at     INTEGER NOT NULL
) STRICT;
