-- A user can settle a task, and a retry records how the run before it had ended.
ALTER TABLE tasks ADD COLUMN settled_at INTEGER;
ALTER TABLE task_retries ADD COLUMN task_state TEXT;
