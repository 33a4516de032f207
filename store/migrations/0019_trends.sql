ALTER TABLE workers ADD COLUMN last_finished_at INTEGER;
ALTER TABLE workers ADD COLUMN last_finished_task_id TEXT;

-- What ingest has counted in the last seconds, one row for each transaction, until it is folded into the buckets. No index and
-- no foreign key: every transaction would pay for them.
CREATE TABLE trend_journal (
  row_no     INTEGER PRIMARY KEY,
  project_no INTEGER NOT NULL,
  entries    BLOB    NOT NULL               -- see appliance/agent/trend/journal.go
) STRICT;

CREATE TABLE trend_buckets (
  bucket_no  INTEGER PRIMARY KEY,
  project_no INTEGER NOT NULL REFERENCES projects (project_no),
  dimension  TEXT    NOT NULL CHECK (dimension IN ('task', 'queue', 'worker', 'failure')),
  seconds    INTEGER NOT NULL,              -- the width
  starts_at  INTEGER NOT NULL,
  cells      BLOB    NOT NULL,              -- counts and run times by name: see appliance/agent/trend/bucket.go
  UNIQUE (project_no, dimension, seconds, starts_at)
) STRICT;
CREATE INDEX trend_buckets_age ON trend_buckets (seconds, starts_at);

-- Projects with events from before there were trends, and the time of the last such event.
CREATE TABLE trend_starts (
  project_no    INTEGER PRIMARY KEY REFERENCES projects (project_no),
  counted_since INTEGER NOT NULL
) STRICT;

INSERT INTO trend_starts (project_no, counted_since)
SELECT p.project_no, (SELECT max(occurred_at) FROM events e WHERE e.project_no = p.project_no) FROM projects p
WHERE EXISTS (SELECT 1 FROM events e WHERE e.project_no = p.project_no);
