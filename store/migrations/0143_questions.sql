ALTER TABLE room_agents ADD COLUMN approvers TEXT;

-- A yes-or-no question of an agent. Its text is only on its card.
CREATE TABLE room_questions (
  item_no       INTEGER PRIMARY KEY REFERENCES room_items (item_no) ON DELETE CASCADE, -- its card, whose id it shares
  room_no       INTEGER NOT NULL,
  code          TEXT    NOT NULL,           -- names it in !approve
  room_agent_no INTEGER NOT NULL,           -- also when that is gone
  agent_name    TEXT    NOT NULL,
  order_id      BLOB    CHECK (length(order_id) = 16), -- that waits for it, also when that is gone
  in_run        INTEGER NOT NULL CHECK (in_run IN (0, 1)), -- a run asked it, not a holder of the agent's key
  digest        TEXT    NOT NULL,           -- SHA-256 of its text and detail
  epoch         TEXT    NOT NULL,           -- of the database; differs after a restore
  expires_at    INTEGER NOT NULL,
  state         TEXT    NOT NULL CHECK (state IN ('pending', 'approved', 'used', 'rejected', 'expired', 'withdrawn')),
  decider_no    INTEGER NOT NULL DEFAULT 0,
  decider_name  TEXT    NOT NULL DEFAULT '',
  outcome       TEXT    NOT NULL DEFAULT '',
  used_by       TEXT    NOT NULL DEFAULT '', -- transaction id of the call that collected the approval
  UNIQUE (room_no, code)
) STRICT;
CREATE INDEX room_questions_open ON room_questions (order_id) WHERE state IN ('pending', 'approved');
