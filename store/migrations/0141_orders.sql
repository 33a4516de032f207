-- Whether a program reads stdin no longer decides anything, so every runner has a script until it says otherwise.
ALTER TABLE room_agents ADD COLUMN order_mode TEXT NOT NULL DEFAULT '' CHECK (order_mode IN ('', 'script', 'conversation', 'mcp'));
ALTER TABLE room_agents ADD COLUMN verbs TEXT NOT NULL DEFAULT '';
UPDATE room_agents SET order_mode = 'script' WHERE room_agent_no IN (SELECT room_agent_no FROM room_runners);
DROP TABLE room_runners;

DROP TRIGGER room_agents_changed;
CREATE TRIGGER room_agents_changed AFTER UPDATE OF name, owner_no, connection_model, profile, policy, order_mode, verbs ON room_agents BEGIN
  UPDATE rooms SET cast_revision = random()
  WHERE room_no IN (SELECT room_no FROM room_members WHERE room_agent_no = NEW.room_agent_no);
END;

CREATE TABLE room_orders (
  order_no       INTEGER PRIMARY KEY,
  id             BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  room_agent_no  INTEGER NOT NULL REFERENCES room_agents (room_agent_no) ON DELETE CASCADE,
  room_no        INTEGER NOT NULL,
  thread_no      INTEGER NOT NULL,
  item_no        INTEGER NOT NULL REFERENCES room_items (item_no),
  message_no     INTEGER NOT NULL,
  parent_no      INTEGER REFERENCES room_orders (order_no) ON DELETE SET NULL,
  is_hand_off    INTEGER NOT NULL DEFAULT 0 CHECK (is_hand_off IN (0, 1)),
  requester_kind TEXT    NOT NULL CHECK (requester_kind IN ('agent', 'person', 'platform')),
  requester_no   INTEGER NOT NULL,
  requester_id   TEXT    NOT NULL,
  requester_name TEXT    NOT NULL,
  floor          INTEGER NOT NULL,
  state          TEXT    NOT NULL CHECK (state IN ('queued', 'running', 'done', 'failed', 'cancelled')),
  hold           TEXT    NOT NULL DEFAULT '' CHECK (hold IN ('', 'paused', 'unconfirmed', 'approval')),
  reason         TEXT    NOT NULL DEFAULT '',
  stopped_by     TEXT    NOT NULL DEFAULT '',
  paused_by_no   INTEGER NOT NULL DEFAULT 0,
  exit_status    INTEGER NOT NULL DEFAULT 0,
  progress       TEXT    NOT NULL DEFAULT '',
  run_no         INTEGER,
  token_hash     TEXT    UNIQUE CHECK (length(token_hash) = 64),
  context_from   INTEGER,
  context_to     INTEGER,
  is_edited      INTEGER NOT NULL DEFAULT 0 CHECK (is_edited IN (0, 1)),
  is_unreachable INTEGER NOT NULL DEFAULT 0 CHECK (is_unreachable IN (0, 1)),
  is_failing     INTEGER NOT NULL DEFAULT 0 CHECK (is_failing IN (0, 1)),
  may_continue   INTEGER NOT NULL DEFAULT 0 CHECK (may_continue IN (0, 1)),
  created_at     INTEGER NOT NULL,
  written_at     INTEGER,
  started_at     INTEGER,
  ended_at       INTEGER,
  stopped_at     INTEGER,
  CHECK ((ended_at IS NULL) = (state IN ('queued', 'running'))),
  CHECK (hold = '' OR state = 'queued')
) STRICT;

CREATE UNIQUE INDEX room_orders_by_item ON room_orders (item_no, room_agent_no);
CREATE INDEX room_orders_by_member ON room_orders (room_no, room_agent_no, item_no);
CREATE INDEX room_orders_by_message ON room_orders (message_no, room_agent_no);
CREATE INDEX room_orders_by_parent ON room_orders (parent_no) WHERE parent_no IS NOT NULL;
CREATE INDEX room_orders_by_requester ON room_orders (room_agent_no, requester_no, ended_at);
CREATE INDEX room_orders_by_run ON room_orders (run_no) WHERE run_no IS NOT NULL;
CREATE INDEX room_orders_by_thread ON room_orders (thread_no, room_agent_no);
CREATE INDEX room_orders_failing ON room_orders (room_agent_no, room_no, item_no) WHERE is_failing = 1;
CREATE INDEX room_orders_open ON room_orders (room_no) WHERE ended_at IS NULL;
CREATE INDEX room_orders_queued ON room_orders (room_agent_no) WHERE state = 'queued';
CREATE INDEX room_orders_running ON room_orders (room_agent_no, thread_no) WHERE state = 'running' AND run_no IS NULL;
CREATE INDEX room_orders_stopped ON room_orders (room_no, room_agent_no, stopped_at) WHERE stopped_at IS NOT NULL;

-- A run had no record of its chain, of its end, or of whether it had failed or was stopped. r is the run that took u along, or u itself.
INSERT INTO room_orders (id, room_agent_no, room_no, thread_no, item_no, message_no, requester_kind, requester_no, requester_id,
  requester_name, floor, state, reason, token_hash, context_from, context_to, is_edited, is_unreachable, is_failing,
  created_at, written_at, started_at, ended_at)
SELECT coalesce(u.id, randomblob(16)), u.room_agent_no, u.room_no, u.thread_no, u.item_no, u.item_no, i.sender_kind, i.sender_no,
  i.sender_id, i.sender_name, u.floor, CASE r.state WHEN 'answered' THEN 'done' WHEN 'ended' THEN 'failed' ELSE r.state END,
  iif(r.state = 'ended', 'unknown', ''), u.token_hash, u.context_from, u.context_to, r.is_edited, r.is_unreachable AND r.state = 'running',
  u.is_failing, i.created_at - i.ahead, u.written_at, r.started_at,
  iif(r.state IN ('answered', 'ended'), coalesce(r.started_at, i.created_at - i.ahead), NULL)
FROM room_runs u JOIN room_items i ON i.item_no = u.item_no
JOIN room_runs r ON r.item_no = coalesce(u.merged_into, u.item_no) AND r.room_agent_no = u.room_agent_no
ORDER BY u.item_no, u.room_agent_no;

UPDATE room_orders AS o SET run_no = (SELECT r.order_no FROM room_orders r WHERE r.item_no = u.merged_into AND r.room_agent_no = u.room_agent_no)
FROM room_runs u WHERE u.merged_into IS NOT NULL AND u.item_no = o.item_no AND u.room_agent_no = o.room_agent_no;

-- A reply to a waiting order may have been an objection, which used to be looked for at its start.
UPDATE room_orders AS o SET hold = 'paused', stopped_by = requester_name, paused_by_no = requester_no
WHERE state = 'queued' AND requester_kind = 'person' AND EXISTS (SELECT 1 FROM room_items i
  WHERE i.thread_root_no = o.thread_no AND i.item_no > o.item_no AND i.kind = 'message' AND i.sender_kind = 'person' AND i.sender_no = o.requester_no);

DROP TABLE room_stop_hints;
DROP TABLE room_runs;
