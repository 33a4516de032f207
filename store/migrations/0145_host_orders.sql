ALTER TABLE room_agents ADD COLUMN has_new_key INTEGER NOT NULL DEFAULT 0 CHECK (has_new_key IN (0, 1));
ALTER TABLE room_orders ADD COLUMN host TEXT NOT NULL DEFAULT '';
ALTER TABLE room_orders ADD COLUMN sequence INTEGER NOT NULL DEFAULT 0;
ALTER TABLE room_orders ADD COLUMN is_returned INTEGER NOT NULL DEFAULT 0 CHECK (is_returned IN (0, 1));
ALTER TABLE room_orders ADD COLUMN has_reply INTEGER NOT NULL DEFAULT 0 CHECK (has_reply IN (0, 1));
ALTER TABLE room_orders ADD COLUMN also_for TEXT NOT NULL DEFAULT '[]';
CREATE INDEX room_orders_held ON room_orders (room_agent_no) WHERE host <> '';

-- Each receipt becomes a running order, unless nobody awaits it or a runner has the message. A receipt was deleted once there were
-- enough posts, so none has a reply. m is the message, which the notice of an edit names by its id.
INSERT OR IGNORE INTO room_orders (id, room_agent_no, room_no, thread_no, item_no, message_no, requester_kind, requester_no, requester_id,
  requester_name, floor, state, created_at, started_at, host, sequence, is_returned)
SELECT randomblob(16), a.room_agent_no, i.room_no, coalesce(i.thread_root_no, i.item_no), i.item_no, m.item_no, m.sender_kind, m.sender_no,
  m.sender_id, m.sender_name, a.floor, 'running', i.created_at - i.ahead, i.created_at - i.ahead,
  iif(p.connection_id = '', 'gone', p.connection_id), p.sequence, 1
FROM room_receipts p JOIN room_agents a ON a.room_agent_no = p.room_agent_no JOIN room_items i ON i.item_no = p.item_no
JOIN room_members s ON s.room_no = i.room_no AND s.room_agent_no = a.room_agent_no
JOIN room_items m ON m.item_no = coalesce(iif(i.automatic, (SELECT e.item_no FROM room_items e
  WHERE (e.item_no = i.thread_root_no OR e.thread_root_no = i.thread_root_no) AND instr(replace(i.body, '-', ''), lower(hex(e.id))) > 0), NULL),
  i.item_no)
WHERE a.order_mode = '' AND m.deleted_at IS NULL ORDER BY i.item_no;

INSERT OR IGNORE INTO room_handled (room_agent_no, sequence) SELECT p.room_agent_no, p.sequence FROM room_receipts p
WHERE p.sequence >= (SELECT min(e.sequence) FROM room_events e WHERE e.room_agent_no = p.room_agent_no);

DROP TABLE room_receipts;
