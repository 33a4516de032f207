ALTER TABLE room_runs ADD COLUMN is_unreachable INTEGER NOT NULL DEFAULT 0 CHECK (is_unreachable IN (0, 1));
CREATE INDEX room_runs_unreachable ON room_runs (room_agent_no) WHERE is_unreachable = 1;
