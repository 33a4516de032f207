CREATE INDEX archive_jobs_by_parent ON archive_jobs (parent_job_no) WHERE parent_job_no IS NOT NULL;

-- One operation on many resources, or all that one policy asks for. The started ones, by position, are the queue.
CREATE TABLE archive_batches (
  batch_no   INTEGER PRIMARY KEY AUTOINCREMENT,
  id         BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  operation  TEXT    NOT NULL CHECK (operation IN ('transfer', 'move', 'refresh', 'adopt', 'evict', 'policy')),
  title      TEXT    NOT NULL,
  state      TEXT    NOT NULL CHECK (state IN ('previewing', 'previewed', 'failed', 'started', 'finished', 'cancelled')),
  paused     INTEGER NOT NULL DEFAULT 0 CHECK (paused IN (0, 1)),
  position   INTEGER NOT NULL DEFAULT 0,
  hours      TEXT    NOT NULL,              -- in which its jobs may start; empty: always
  wish       TEXT    NOT NULL,              -- JSON: what was asked
  sums       TEXT    NOT NULL DEFAULT '{}', -- JSON: what the preview adds up to
  error      TEXT    NOT NULL DEFAULT '',   -- why there is no preview
  created_by TEXT    NOT NULL,
  started_by TEXT    NOT NULL DEFAULT '',
  created_at INTEGER NOT NULL,
  started_at INTEGER,
  ended_at   INTEGER
) STRICT;

CREATE INDEX archive_batches_by_state ON archive_batches (state, ended_at);

CREATE TABLE archive_batch_items (
  item_no          INTEGER PRIMARY KEY AUTOINCREMENT,
  batch_no         INTEGER NOT NULL REFERENCES archive_batches (batch_no) ON DELETE CASCADE,
  position         INTEGER NOT NULL,
  name             TEXT    NOT NULL,
  state            TEXT    NOT NULL CHECK (state IN ('new', 'queued', 'running', 'done', 'skipped', 'refused', 'failed', 'cancelled')),
  source_daemon_no INTEGER NOT NULL,
  target_daemon_no INTEGER NOT NULL,        -- 0: none was found
  operation        INTEGER NOT NULL,        -- JobOperation
  request          TEXT    NOT NULL,        -- JSON: what its job is to do
  content          TEXT    NOT NULL,        -- of a policy: what that calls the content
  bytes            INTEGER NOT NULL,
  root_id          TEXT    NOT NULL,        -- content root that it fills at the target; empty: none
  root_bytes       INTEGER NOT NULL,        -- by so much
  agreed           TEXT    NOT NULL,        -- JSON: what its preview said; empty for a policy
  detail           TEXT    NOT NULL,        -- why it was put off, or ended as it did
  tries            INTEGER NOT NULL DEFAULT 0,
  retry_at         INTEGER,
  holder_id        BLOB,                    -- the job whose end it waits for
  job_no           INTEGER UNIQUE REFERENCES archive_jobs (job_no),
  ended_at         INTEGER,
  CHECK (state <> 'running' OR job_no IS NOT NULL)
) STRICT;

CREATE INDEX archive_batch_items_in_order ON archive_batch_items (batch_no, position);
CREATE INDEX archive_batch_items_by_state ON archive_batch_items (state, batch_no, source_daemon_no, target_daemon_no, operation, position, retry_at);
CREATE INDEX archive_batch_items_by_content ON archive_batch_items (batch_no, content) WHERE content <> '';
CREATE INDEX archive_batch_items_held ON archive_batch_items (holder_id) WHERE holder_id IS NOT NULL;

-- How many jobs a daemon may be at work on before the queue waits, where that is not the default.
CREATE TABLE archive_limits (
  daemon_no INTEGER PRIMARY KEY REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  jobs      INTEGER NOT NULL CHECK (jobs >= 0)
) STRICT;

-- A policy has the id of its batch.
CREATE TABLE archive_policies (
  batch_no    INTEGER PRIMARY KEY REFERENCES archive_batches (batch_no),
  name        TEXT    NOT NULL UNIQUE,
  rule        TEXT    NOT NULL,             -- JSON
  revision    INTEGER NOT NULL,             -- counts the changes of the rule
  enabled     INTEGER NOT NULL CHECK (enabled IN (0, 1)),
  forgiven_at INTEGER NOT NULL DEFAULT 0,   -- what ended before holds nothing back
  unmet       INTEGER NOT NULL DEFAULT 0,   -- pieces of content for which it cannot be met
  unmet_why   TEXT    NOT NULL DEFAULT '',  -- of the first of them
  unmet_since INTEGER,
  told_at     INTEGER,                      -- when people were last told of that
  updated_at  INTEGER NOT NULL
) STRICT;

-- Content that a policy goes on keeping although a policy has given up its source.
CREATE TABLE archive_given_up (
  batch_no INTEGER NOT NULL REFERENCES archive_policies (batch_no) ON DELETE CASCADE,
  content  TEXT    NOT NULL,
  job_no   INTEGER NOT NULL REFERENCES archive_jobs (job_no), -- the eviction; the row counts from its commit until it is restored
  PRIMARY KEY (content, batch_no, job_no)
) STRICT, WITHOUT ROWID;
