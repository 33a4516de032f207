-- What is known of a copy beyond the inventory: the last job that read it, and its daemon's last report.
CREATE TABLE archive_copies (
  daemon_no        INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  resource_id      TEXT    NOT NULL,
  verified_key     TEXT    NOT NULL DEFAULT '', -- the content that the job read
  verified_at      INTEGER,
  verified_job_no  INTEGER REFERENCES archive_jobs (job_no) ON DELETE SET NULL,
  verified_files   INTEGER NOT NULL DEFAULT 0,  -- a job may have read a part only
  verified_bytes   INTEGER NOT NULL DEFAULT 0,
  origin_daemon_no INTEGER NOT NULL DEFAULT 0,  -- the copy that it was made from
  origin_resource  TEXT    NOT NULL DEFAULT '',
  linked           INTEGER NOT NULL DEFAULT 0 CHECK (linked IN (0, 1)), -- to that one, by hard links or clones
  report           BLOB,                        -- CopyReport
  report_key       TEXT    NOT NULL DEFAULT '',
  scrubbed_at      INTEGER,                     -- its read_at, never after it was told
  rotten_since     INTEGER,
  ordered_at       INTEGER,                     -- when control last had it scrubbed for its age
  outdated         INTEGER NOT NULL DEFAULT 0,  -- above 0: its row of the inventory is to be asked for
  PRIMARY KEY (daemon_no, resource_id)
) STRICT, WITHOUT ROWID;

CREATE INDEX archive_copies_rotten ON archive_copies (rotten_since) WHERE rotten_since IS NOT NULL;
CREATE INDEX archive_copies_outdated ON archive_copies (daemon_no, outdated) WHERE outdated > 0;

CREATE TABLE daemon_hardware (
  daemon_no INTEGER PRIMARY KEY REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  hardware  BLOB NOT NULL -- Hardware
) STRICT;

CREATE INDEX daemon_resources_by_content ON daemon_resources (coalesce(nullif(infohash_v1, ''), nullif(infohash_v2, ''), tree));
