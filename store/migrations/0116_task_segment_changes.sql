-- The rules for words have changed.
UPDATE task_segments SET state = 'stale';

DROP TRIGGER task_segment_outdated;
DROP TRIGGER indexed_task_changed;
DROP TRIGGER indexed_event_changed;
DROP TRIGGER indexed_failure_added;
DROP VIEW segment_of_task;

-- The tasks that have changed since their segment was indexed, with the values that its totals have of them.
CREATE TABLE task_segment_changes (
  task_no     INTEGER NOT NULL,
  segment_no  INTEGER NOT NULL REFERENCES task_segments (segment_no) ON DELETE CASCADE,
  name        TEXT    NOT NULL,
  queue       TEXT,
  worker_name TEXT,
  priority    TEXT    NOT NULL,
  state       TEXT    NOT NULL,
  started_at  INTEGER,
  lost_run    INTEGER,
  lost_at     INTEGER,
  lost_reason TEXT,
  PRIMARY KEY (segment_no, task_no)
) STRICT, WITHOUT ROWID;

CREATE VIEW segment_of_task AS SELECT t.task_no,
  (SELECT s.segment_no FROM task_segments s WHERE s.project_no = t.project_no AND s.last_id >= t.id ORDER BY s.last_id LIMIT 1) AS segment_no,
  t.name, t.queue, t.worker_name, t.priority, t.state, t.started_at, t.lost_run, t.lost_at, t.lost_reason
FROM tasks t;

CREATE TRIGGER task_segment_outdated AFTER UPDATE OF state ON task_segments BEGIN
  DELETE FROM task_segment_labels WHERE segment_no = OLD.segment_no;
  DELETE FROM task_segment_words WHERE segment_no = OLD.segment_no;
  DELETE FROM task_segment_changes WHERE segment_no = OLD.segment_no;
END;

-- Nothing tells whether a build has read a task before its change or after it.
CREATE TRIGGER task_segment_disturbed AFTER INSERT ON task_segment_changes BEGIN
  UPDATE task_segments SET state = 'stale' WHERE segment_no = NEW.segment_no AND state = 'building';
END;

CREATE TRIGGER indexed_task_changed BEFORE UPDATE OF name, queue, state, priority, args, kwargs, result, exception, received_at, started_at,
  finished_at, traceback, runtime_ms, worker_name, lost_run, lost_at, lost_reason ON tasks
WHEN EXISTS (SELECT 1 FROM task_segments WHERE project_no = OLD.project_no AND last_id >= OLD.id) BEGIN
  INSERT INTO task_segment_changes SELECT * FROM segment_of_task WHERE task_no = OLD.task_no AND segment_no IS NOT NULL
  ON CONFLICT DO NOTHING;
  -- The hashes of words that are masked from now on must not stay.
  UPDATE task_segments SET state = 'stale' WHERE state <> 'stale'
    AND (NEW.args <> OLD.args AND instr(NEW.args, '[REDACTED') OR NEW.kwargs <> OLD.kwargs AND instr(NEW.kwargs, '[REDACTED'))
    AND segment_no = (SELECT segment_no FROM segment_of_task WHERE task_no = OLD.task_no);
END;

CREATE TRIGGER indexed_event_changed AFTER UPDATE OF task_no, payload ON events WHEN NEW.kind IN ('task.failed', 'task.retried') BEGIN
  INSERT INTO task_segment_changes SELECT * FROM segment_of_task WHERE task_no = NEW.task_no AND segment_no IS NOT NULL
  ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER indexed_failure_added AFTER INSERT ON failures BEGIN
  INSERT INTO task_segment_changes SELECT * FROM segment_of_task
  WHERE task_no = (SELECT task_no FROM events WHERE event_no = NEW.event_no) AND segment_no IS NOT NULL ON CONFLICT DO NOTHING;
END;
