-- Marks the runs that have failed since their agent's last success.
ALTER TABLE room_runs ADD COLUMN is_failing INTEGER NOT NULL DEFAULT 0 CHECK (is_failing IN (0, 1));
CREATE INDEX room_runs_failing ON room_runs (room_agent_no, room_no, item_no) WHERE is_failing = 1;
