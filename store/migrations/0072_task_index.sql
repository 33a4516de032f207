-- The search index of tasks (task/index.go). A segment has the project's tasks with ids after the previous segment's last_id, up to
-- its own. Only an indexed segment has labels and words; the others, and the tasks after the last one, are scanned.
CREATE TABLE task_segments (
  segment_no INTEGER PRIMARY KEY,
  project_no INTEGER NOT NULL REFERENCES projects (project_no),
  last_id    BLOB    NOT NULL CHECK (length(last_id) = 16),
  state      TEXT    NOT NULL CHECK (state IN ('stale', 'building', 'indexed')),
  first_id   BLOB,                          -- this column and the following hold while it is indexed
  oldest_at  INTEGER,                       -- the bounds of created_at
  newest_at  INTEGER,
  tasks      INTEGER NOT NULL DEFAULT 0,
  base_no    INTEGER NOT NULL DEFAULT 0,    -- task numbers in labels and words are relative to this
  UNIQUE (project_no, last_id)
) STRICT;

-- A segment's tasks of one name, queue, worker, state, priority or failure group. The empty label has all its tasks.
CREATE TABLE task_segment_labels (
  segment_no INTEGER NOT NULL,
  label      TEXT    NOT NULL,
  states     TEXT    NOT NULL,              -- JSON: totals by state
  slowest    BLOB    NOT NULL,              -- package postings has the format
  UNIQUE (segment_no, label)
) STRICT;

CREATE TABLE task_segment_words (
  segment_no INTEGER NOT NULL,
  last_hash  INTEGER NOT NULL,
  chunk      BLOB    NOT NULL,              -- package postings has the format
  PRIMARY KEY (segment_no, last_hash)
) STRICT, WITHOUT ROWID;

CREATE INDEX failures_of_event ON failures (event_no);

CREATE VIEW segment_of_task AS SELECT t.task_no,
  (SELECT s.segment_no FROM task_segments s WHERE s.project_no = t.project_no AND s.last_id >= t.id ORDER BY s.last_id LIMIT 1) AS segment_no
FROM tasks t;

-- A change to anything that a segment was built from drops its index in the same transaction. For new tasks and events,
-- where triggers would slow ingest, task/index_sql.go does that.
CREATE TRIGGER task_segment_outdated AFTER UPDATE OF state ON task_segments WHEN OLD.state = 'indexed' BEGIN
  DELETE FROM task_segment_labels WHERE segment_no = OLD.segment_no;
  DELETE FROM task_segment_words WHERE segment_no = OLD.segment_no;
END;

CREATE TRIGGER indexed_task_changed AFTER UPDATE OF name, queue, state, priority, args, kwargs, result, exception, started_at, finished_at,
  traceback, runtime_ms, worker_name, lost_run, lost_at, lost_reason ON tasks
WHEN EXISTS (SELECT 1 FROM task_segments WHERE project_no = NEW.project_no AND last_id >= NEW.id) BEGIN
  UPDATE task_segments SET state = 'stale' WHERE state <> 'stale' AND segment_no =
    (SELECT segment_no FROM task_segments WHERE project_no = NEW.project_no AND last_id >= NEW.id ORDER BY last_id LIMIT 1);
END;

CREATE TRIGGER indexed_task_removed AFTER DELETE ON tasks BEGIN
  UPDATE task_segments SET state = 'stale' WHERE state <> 'stale' AND segment_no =
    (SELECT segment_no FROM task_segments WHERE project_no = OLD.project_no AND last_id >= OLD.id ORDER BY last_id LIMIT 1);
END;

CREATE TRIGGER indexed_event_changed AFTER UPDATE OF task_no, payload ON events WHEN NEW.kind IN ('task.failed', 'task.retried') BEGIN
  UPDATE task_segments SET state = 'stale' WHERE state <> 'stale' AND segment_no =
    (SELECT segment_no FROM segment_of_task WHERE task_no = NEW.task_no);
END;

CREATE TRIGGER indexed_event_removed AFTER DELETE ON events WHEN OLD.kind IN ('task.failed', 'task.retried') BEGIN
  UPDATE task_segments SET state = 'stale' WHERE state <> 'stale' AND segment_no =
    (SELECT segment_no FROM segment_of_task WHERE task_no = OLD.task_no);
END;

CREATE TRIGGER indexed_failure_added AFTER INSERT ON failures BEGIN
  UPDATE task_segments SET state = 'stale' WHERE state <> 'stale' AND segment_no =
    (SELECT segment_no FROM segment_of_task WHERE task_no = (SELECT task_no FROM events WHERE event_no = NEW.event_no));
END;

CREATE TRIGGER indexed_failure_removed AFTER DELETE ON failures BEGIN
  UPDATE task_segments SET state = 'stale' WHERE state <> 'stale' AND segment_no =
    (SELECT segment_no FROM segment_of_task WHERE task_no = (SELECT task_no FROM events WHERE event_no = OLD.event_no));
END;
