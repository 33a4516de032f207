CREATE TABLE room_receipts (
  room_agent_no INTEGER NOT NULL REFERENCES room_agents (room_agent_no) ON DELETE CASCADE,
  item_no       INTEGER NOT NULL REFERENCES room_items (item_no) ON DELETE CASCADE,
  sequence      INTEGER NOT NULL,           -- of the agent's event
  connection_id TEXT    NOT NULL,           -- of the host; '' once another host may be using the connection
  thread_posts  INTEGER NOT NULL DEFAULT 0, -- by the host in the mention's thread, since it received the mention
  room_posts    INTEGER NOT NULL DEFAULT 0, -- the same at the top level of the room
  PRIMARY KEY (room_agent_no, item_no)
) STRICT, WITHOUT ROWID;
CREATE INDEX room_receipts_by_item ON room_receipts (item_no);

-- Each agent had one JSON array in meta. Receipts of deleted agents and purged messages are left out, since nobody awaits them.
INSERT INTO room_receipts (room_agent_no, item_no, sequence, connection_id, thread_posts, room_posts)
SELECT a.room_agent_no, i.item_no, r.value ->> 'sequence', r.value ->> 'connection_id', r.value ->> 'thread_posts', r.value ->> 'room_posts'
FROM room_agents a
CROSS JOIN meta m ON m.key = 'rooms_receipts:' || a.room_agent_no
CROSS JOIN json_each(CAST(m.value AS TEXT)) r
CROSS JOIN room_items i ON i.item_no = r.value ->> 'item_no';

DELETE FROM meta WHERE key GLOB 'rooms_receipts:*';
