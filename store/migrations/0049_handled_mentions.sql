-- The mentions among room_events that a client of the agent has handled. MCP sessions get the others (rooms G.3).
CREATE TABLE room_handled (
  room_agent_no INTEGER NOT NULL REFERENCES room_agents (room_agent_no) ON DELETE CASCADE,
  sequence      INTEGER NOT NULL,
  PRIMARY KEY (room_agent_no, sequence)
) STRICT, WITHOUT ROWID;

-- Nothing says which of the earlier mentions were answered, and an upgrade must not have them answered twice.
INSERT INTO room_handled SELECT room_agent_no, sequence FROM room_events_unrolled
  WHERE kind = 1 AND flag = 1 AND room_agent_no IN (SELECT room_agent_no FROM room_agents);

ALTER TABLE room_dropped ADD COLUMN unhandled INTEGER NOT NULL DEFAULT 0;
