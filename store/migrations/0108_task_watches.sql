ALTER TABLE tasks ADD COLUMN repeated_at INTEGER;
ALTER TABLE tasks ADD COLUMN repeated_starts INTEGER;
ALTER TABLE tasks ADD COLUMN repeated_successes INTEGER;
CREATE INDEX tasks_repeated ON tasks (project_no, repeated_at) WHERE repeated_at IS NOT NULL;
CREATE INDEX tasks_held ON tasks (project_no, max(received_at, coalesce(eta, 0))) WHERE state = 'received';
ALTER TABLE schedules ADD COLUMN first_run_due INTEGER NOT NULL DEFAULT 0;
