ALTER TABLE tasks ADD COLUMN broker_loss INTEGER;
UPDATE tasks INDEXED BY tasks_lost SET broker_loss = CAST(missed_by AS INTEGER), missed_by = NULL
WHERE lost_at IS NOT NULL AND lost_reason = 'in_gap' AND started_at IS NULL AND missed_by IS NOT NULL;

ALTER TABLE event_streams ADD COLUMN counting_since INTEGER;
ALTER TABLE event_stream_gaps ADD COLUMN unheard_starts INTEGER NOT NULL DEFAULT 0;

CREATE TABLE event_stream_processes (
  project_no  INTEGER NOT NULL REFERENCES projects (project_no),
  worker      TEXT    NOT NULL,
  pid         INTEGER NOT NULL,
  reported    INTEGER,
  reported_at INTEGER,
  heard_since INTEGER NOT NULL,
  PRIMARY KEY (project_no, worker, pid)
) STRICT, WITHOUT ROWID;
