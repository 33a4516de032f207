-- The runner's program takes no follow-ups.
ALTER TABLE room_runners ADD COLUMN needs_mention INTEGER NOT NULL DEFAULT 0 CHECK (needs_mention IN (0, 1));

-- When the run failed or was stopped. What a bridge delivers later is compared with it.
ALTER TABLE room_runs ADD COLUMN aborted_at INTEGER;
CREATE INDEX room_runs_aborted ON room_runs (room_no, room_agent_no, aborted_at) WHERE aborted_at IS NOT NULL;
