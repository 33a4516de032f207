ALTER TABLE tasks ADD COLUMN missing_at INTEGER;
ALTER TABLE tasks ADD COLUMN probed_at INTEGER;
ALTER TABLE tasks ADD COLUMN backend_state TEXT;
ALTER TABLE tasks ADD COLUMN ack_mode INTEGER;
CREATE INDEX tasks_missing ON tasks (missing_at) WHERE missing_at IS NOT NULL;
ALTER TABLE commands ADD COLUMN probe_no INTEGER;
ALTER TABLE automation_rules ADD COLUMN needs_review INTEGER NOT NULL DEFAULT 0;

-- These left a living worker, so they have ended and are not lost.
UPDATE tasks INDEXED BY tasks_lost SET state = 'unknown'
WHERE lost_at IS NOT NULL AND state = 'started' AND lost_run IS started_at AND lost_reason = 'not_active';

UPDATE automation_rules SET needs_review = 1 WHERE trigger = 'task_lost' AND definition ->> 'action' = 'retry';
