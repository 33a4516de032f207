ALTER TABLE bulk_retries ADD COLUMN paused_at INTEGER;
ALTER TABLE bulk_retries ADD COLUMN recorded_arguments INTEGER NOT NULL DEFAULT 0 CHECK (recorded_arguments IN (0, 1));
ALTER TABLE bulk_retry_tasks ADD COLUMN lacks_arguments INTEGER NOT NULL DEFAULT 0 CHECK (lacks_arguments IN (0, 1));
CREATE INDEX commands_retries ON commands (project_no, target_id) WHERE action = 'retry_task';
CREATE INDEX commands_new_task ON commands (project_no, iif(json_valid(result), result ->> 'new_task_id', NULL))
  WHERE action = 'retry_task' AND status = 'completed';
