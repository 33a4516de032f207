-- Schedules that agents report, schedules that are overdue, and the task of each run.
ALTER TABLE schedules ADD COLUMN reported_by INTEGER REFERENCES agents (agent_no);
ALTER TABLE schedules ADD COLUMN reported_process TEXT;
ALTER TABLE schedules ADD COLUMN reported_at INTEGER;
ALTER TABLE schedules ADD COLUMN seen_at INTEGER;
ALTER TABLE schedules ADD COLUMN seen_task_no INTEGER NOT NULL DEFAULT 0;
ALTER TABLE schedules ADD COLUMN due_at INTEGER;
ALTER TABLE schedules ADD COLUMN overdue_at INTEGER;
CREATE INDEX schedules_overdue ON schedules (project_no) WHERE overdue_at IS NOT NULL;

ALTER TABLE fires ADD COLUMN task_id TEXT;
UPDATE fires SET task_id = (SELECT c.result ->> 'task_id' FROM commands c WHERE c.command_no = fires.command_no
  AND iif(json_valid(c.result), json_type(c.result, '$.task_id'), NULL) = 'text') WHERE status = 'acked_success';
