-- An action that an agent has proposed in a room. An approval is stored in the transaction of its effect.
CREATE TABLE room_proposals (
  item_no       INTEGER PRIMARY KEY REFERENCES room_items (item_no) ON DELETE CASCADE, -- its card, whose id it shares
  room_agent_no INTEGER NOT NULL,           -- also when that is gone
  agent_id      BLOB    NOT NULL CHECK (length(agent_id) = 16),
  agent_name    TEXT    NOT NULL,
  project_no    INTEGER REFERENCES projects (project_no), -- NULL: the archive
  epoch         TEXT    NOT NULL,           -- of the database; differs after a restore
  expires_at    INTEGER NOT NULL,
  state         TEXT    NOT NULL CHECK (state IN ('pending', 'running', 'done', 'failed', 'declined', 'expired', 'outdated')),
  decided_by    TEXT    NOT NULL DEFAULT '', -- id of a principal
  decider_name  TEXT    NOT NULL DEFAULT '',
  command_id    BLOB    CHECK (length(command_id) = 16),
  outcome       TEXT    NOT NULL DEFAULT '',
  plan          TEXT    NOT NULL            -- JSON: the action, its frozen ids and the card's text
) STRICT;
CREATE INDEX room_proposals_open ON room_proposals (room_agent_no) WHERE state IN ('pending', 'running');
