ALTER TABLE commands ADD COLUMN withdrew_retry INTEGER NOT NULL DEFAULT 0;

CREATE TABLE cancelled_tasks (
  project_no INTEGER NOT NULL,
  engine     TEXT    NOT NULL,
  task_id    TEXT    NOT NULL,
  command_no INTEGER NOT NULL, -- the latest cancel of this task, or of one whose retries led to it
  PRIMARY KEY (project_no, engine, task_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX cancelled_tasks_by_command ON cancelled_tasks (command_no);
CREATE TRIGGER cancelled_tasks_task_deleted AFTER DELETE ON tasks BEGIN
  DELETE FROM cancelled_tasks WHERE project_no = old.project_no AND engine = old.engine AND task_id = old.task_id
    AND NOT EXISTS (SELECT 1 FROM commands c WHERE c.command_no = cancelled_tasks.command_no);
END;
CREATE TRIGGER cancelled_tasks_command_deleted AFTER DELETE ON commands BEGIN
  DELETE FROM cancelled_tasks WHERE command_no = old.command_no AND NOT EXISTS (SELECT 1 FROM tasks t
    WHERE t.project_no = cancelled_tasks.project_no AND t.engine = cancelled_tasks.engine AND t.task_id = cancelled_tasks.task_id);
END;

-- Earlier cancels count for the task that they name, unless it was retried afterwards. The server's repeats have no issuer.
INSERT INTO cancelled_tasks (project_no, engine, task_id, command_no)
SELECT project_no, engine, task_id, command_no FROM (
  SELECT project_no, payload ->> 'engine' AS engine, payload ->> 'task_id' AS task_id, max(command_no) AS command_no
  FROM commands WHERE action = 'cancel_task' AND issued_by IS NOT NULL AND json_valid(payload) GROUP BY 1, 2, 3) c
WHERE engine IS NOT NULL AND task_id IS NOT NULL AND NOT EXISTS (SELECT 1 FROM task_retries x
  WHERE x.project_no = c.project_no AND x.engine = c.engine AND x.task_id = c.task_id AND x.command_no > c.command_no);
