ALTER TABLE queues ADD COLUMN reserved_count INTEGER;
ALTER TABLE queues ADD COLUMN scheduled_count INTEGER;
ALTER TABLE queues ADD COLUMN consumer_count INTEGER;
ALTER TABLE queues ADD COLUMN counted_at INTEGER;

CREATE TABLE brokers (
  id            BLOB    PRIMARY KEY NOT NULL CHECK (length(id) = 16),
  project_no    INTEGER NOT NULL REFERENCES projects (project_no),
  engine        TEXT    NOT NULL,
  kind          TEXT    NOT NULL,
  target        TEXT    NOT NULL,
  sealed        BLOB    NOT NULL,
  layout        TEXT    NOT NULL,
  revision      INTEGER NOT NULL,
  checked_at    INTEGER NOT NULL,
  error         TEXT    NOT NULL,
  warning       TEXT    NOT NULL,
  failing_since INTEGER,
  alerted       INTEGER NOT NULL CHECK (alerted IN (0, 1)),
  created_at    INTEGER NOT NULL,
  updated_at    INTEGER NOT NULL,
  UNIQUE (project_no, engine)
) STRICT;

CREATE TABLE broker_reports (
  agent_no      INTEGER NOT NULL REFERENCES agents (agent_no) ON DELETE CASCADE,
  engine        TEXT    NOT NULL,
  process       TEXT    NOT NULL,
  error         TEXT    NOT NULL,
  failing_since INTEGER NOT NULL,
  last_at       INTEGER NOT NULL,
  alerted       INTEGER NOT NULL CHECK (alerted IN (0, 1)),
  PRIMARY KEY (agent_no, engine)
) STRICT, WITHOUT ROWID;
