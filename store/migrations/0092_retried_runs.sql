ALTER TABLE task_retries ADD COLUMN task_received_at INTEGER;
UPDATE task_retries AS x SET task_received_at = (SELECT t.received_at FROM tasks t
  WHERE t.project_no = x.project_no AND t.engine = x.engine AND t.task_id = x.task_id);

CREATE INDEX tasks_expiring ON tasks (project_no, name) WHERE expires_at IS NOT NULL;
