ALTER TABLE tasks ADD COLUMN lost_run INTEGER;
ALTER TABLE tasks ADD COLUMN missed_by TEXT;
ALTER TABLE tasks ADD COLUMN lost_at INTEGER;
ALTER TABLE tasks ADD COLUMN lost_reason TEXT;
DROP INDEX tasks_started;
CREATE INDEX tasks_started ON tasks (started_at, task_no, worker_name) WHERE state = 'started';
CREATE INDEX tasks_lost ON tasks (project_no, lost_at) WHERE lost_at IS NOT NULL;
