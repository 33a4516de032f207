-- Absences of agents that have ended, for a week: dry runs replay them. No rule fires for less than a minute.
CREATE TABLE agent_absences (
  agent_no INTEGER NOT NULL REFERENCES agents (agent_no),
  since    INTEGER NOT NULL,
  until    INTEGER NOT NULL,
  PRIMARY KEY (agent_no, until)
) STRICT, WITHOUT ROWID;

CREATE TRIGGER agent_came_back AFTER UPDATE OF offline_since ON agents
WHEN NEW.offline_since IS NULL AND NEW.last_seen_at - OLD.offline_since >= 60000000 BEGIN
  INSERT INTO agent_absences (agent_no, since, until) VALUES (NEW.agent_no, OLD.offline_since, NEW.last_seen_at) ON CONFLICT DO NOTHING;
END;

-- When the server was down during an absence, for a week. Rules count an absence anew after that.
CREATE TABLE server_downtimes (
  since INTEGER PRIMARY KEY,
  until INTEGER                             -- NULL: it has not started again
) STRICT;
