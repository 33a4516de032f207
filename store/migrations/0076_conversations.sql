-- Lets a run cover several messages, and records resets and whom edits have addressed.
ALTER TABLE room_runs ADD COLUMN merged_into INTEGER;
ALTER TABLE room_runs ADD COLUMN is_edited INTEGER NOT NULL DEFAULT 0 CHECK (is_edited IN (0, 1));
ALTER TABLE room_runs ADD COLUMN context_from INTEGER;
ALTER TABLE room_runs ADD COLUMN context_to INTEGER;
CREATE INDEX room_runs_merged ON room_runs (merged_into, room_agent_no) WHERE merged_into IS NOT NULL;

-- Where a user last had an agent's runner start afresh. Runs get no message from before.
CREATE TABLE room_resets (
  room_no       INTEGER NOT NULL REFERENCES rooms (room_no) ON DELETE CASCADE,
  room_agent_no INTEGER NOT NULL,
  thread_no     INTEGER NOT NULL,           -- 0: the whole room
  position      INTEGER NOT NULL,
  id            BLOB    NOT NULL CHECK (length(id) = 16), -- random; part of the conversation id
  PRIMARY KEY (room_no, room_agent_no, thread_no)
) STRICT, WITHOUT ROWID;

-- The agents that any version of an edited message was meant for. No further edit addresses them.
CREATE TABLE room_edit_recipients (
  item_no       INTEGER NOT NULL REFERENCES room_items (item_no) ON DELETE CASCADE,
  room_agent_no INTEGER NOT NULL,
  PRIMARY KEY (item_no, room_agent_no)
) STRICT, WITHOUT ROWID;
