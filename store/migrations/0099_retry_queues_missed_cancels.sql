-- Earlier retries show to which queue the next retry of a task name goes.
ALTER TABLE task_retries ADD COLUMN task_name TEXT;
ALTER TABLE task_retries ADD COLUMN task_queue TEXT;
UPDATE task_retries SET (task_name, task_queue) = (SELECT t.name, t.queue FROM tasks t
  WHERE t.project_no = task_retries.project_no AND t.engine = task_retries.engine AND t.task_id = task_retries.task_id)
WHERE named_task_id = task_id AND new_task_id <> task_id;
CREATE INDEX task_retries_by_name ON task_retries (project_no, engine, task_name, task_queue, command_no) WHERE task_name IS NOT NULL;

-- What was known of a task when it was cancelled. Earlier cancels have neither, and raise no alert.
ALTER TABLE cancelled_tasks ADD COLUMN watched_since INTEGER;
ALTER TABLE cancelled_tasks ADD COLUMN known_start INTEGER;
