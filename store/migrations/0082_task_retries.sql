CREATE TABLE task_retries (
  project_no       INTEGER NOT NULL,
  engine           TEXT    NOT NULL,
  task_id          TEXT    NOT NULL,
  command_no       INTEGER NOT NULL,        -- 0: the retries that a restore may have lost
  named_task_id    TEXT    NOT NULL,        -- in the command: this task, or one whose earlier retry led to it
  task_finished_at INTEGER,                 -- tells this failure of the task from its next
  state            TEXT    NOT NULL CHECK (state IN ('in_progress', 'retried', 'none', 'unconfirmed', 'held', 'unknown')),
  new_task_id      TEXT,
  PRIMARY KEY (project_no, engine, task_id, command_no)
) STRICT, WITHOUT ROWID;
CREATE INDEX task_retries_by_command ON task_retries (command_no, named_task_id);
CREATE INDEX task_retries_by_new_task ON task_retries (project_no, engine, new_task_id) WHERE new_task_id IS NOT NULL;
CREATE TRIGGER task_retries_task_deleted AFTER DELETE ON tasks BEGIN
  DELETE FROM task_retries WHERE project_no = old.project_no AND engine = old.engine AND task_id = old.task_id
    AND NOT EXISTS (SELECT 1 FROM commands c WHERE c.command_no = task_retries.command_no);
END;
CREATE TRIGGER task_retries_command_deleted AFTER DELETE ON commands BEGIN
  DELETE FROM task_retries WHERE command_no = old.command_no AND NOT EXISTS (SELECT 1 FROM tasks t
    WHERE t.project_no = task_retries.project_no AND t.engine = task_retries.engine AND t.task_id = task_retries.task_id);
END;

INSERT OR IGNORE INTO task_retries
SELECT project_no, retry_engine, payload ->> 'task_id', command_no, payload ->> 'task_id', task_finished_at,
  CASE WHEN status IN ('pending', 'dispatched') THEN 'in_progress'
    WHEN status = 'completed' OR succeeded_late THEN 'retried'
    WHEN status = 'cancelled' AND on_hold THEN 'held'
    WHEN dispatched_at IS NOT NULL AND (status <> 'failed' OR iif(json_valid(result), result ->> 'indeterminate', 0)) THEN 'unconfirmed'
    ELSE 'none' END,
  iif(status = 'completed' AND json_valid(result), CAST(result ->> 'new_task_id' AS TEXT), NULL)
FROM commands WHERE action = 'retry_task' AND json_valid(payload);

-- The tasks of bulk_retry commands: first by the command's status, then by what its result says of each task.
INSERT OR IGNORE INTO task_retries
SELECT c.project_no, c.retry_engine, j.atom, c.command_no, j.atom,
  (SELECT t.finished_at FROM tasks t WHERE t.project_no = c.project_no AND t.engine = c.retry_engine AND t.task_id = j.atom
    AND t.finished_at <= c.issued_at),
  CASE WHEN c.status IN ('pending', 'dispatched') THEN 'in_progress'
    WHEN c.status = 'failed' OR c.dispatched_at IS NULL THEN 'none'
    WHEN iif(json_valid(c.result), json_type(c.result, '$.new_task_ids'), NULL) IS NOT NULL THEN 'none'
    ELSE 'unconfirmed' END, NULL
FROM commands c, json_each(iif(json_valid(c.payload), c.payload, '{}'), '$.filter.task_ids') j WHERE c.action = 'bulk_retry';

UPDATE task_retries AS r SET state = iif(said.queued, 'retried', 'unconfirmed'), new_task_id = iif(said.queued, said.atom, NULL)
FROM (SELECT c.project_no, c.retry_engine, c.command_no, iif(typeof(j.key) = 'text', j.key, j.atom) AS task_id, j.atom,
    part.key = 'new_task_ids' AS queued
  FROM commands c, json_each(iif(json_valid(c.result), c.result, '{}')) part, json_each(iif(part.atom IS NULL, part.value, '{}')) j
  WHERE c.action = 'bulk_retry' AND j.type = 'text'
    AND (part.key = 'new_task_ids' OR part.key IN ('failures', 'errors') AND j.atom LIKE '%INDETERMINATE%')) said
WHERE r.project_no = said.project_no AND r.engine = said.retry_engine AND r.task_id = said.task_id AND r.command_no = said.command_no;

-- A task's later retry also stands for the tasks that its earlier retries made.
WITH RECURSIVE made AS (
  SELECT * FROM task_retries
  UNION SELECT m.project_no, m.engine, x.new_task_id, m.command_no, m.named_task_id, NULL, m.state, m.new_task_id
  FROM made m CROSS JOIN task_retries x ON x.project_no = m.project_no AND x.engine = m.engine AND x.task_id = m.task_id
  WHERE x.command_no < m.command_no AND x.new_task_id <> x.task_id)
INSERT OR IGNORE INTO task_retries SELECT * FROM made WHERE task_id <> named_task_id;

DROP INDEX commands_new_task;
ALTER TABLE commands DROP COLUMN task_finished_at;
ALTER TABLE commands DROP COLUMN succeeded_late;
ALTER TABLE commands ADD COLUMN skipped TEXT;
ALTER TABLE automation_runs ADD COLUMN released INTEGER NOT NULL DEFAULT 0;
