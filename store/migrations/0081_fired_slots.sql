ALTER TABLE schedules ADD COLUMN active_since INTEGER;
ALTER TABLE schedules ADD COLUMN fired TEXT NOT NULL DEFAULT '';
UPDATE schedules SET active_since = anchor_at;
UPDATE schedules SET fired = json_array(json_array(created_at, min(decided_at, last_run_at))) WHERE min(decided_at, last_run_at) >= created_at;
