-- There may be millions of events. GROUP BY would sort them all in memory, and without OR FAIL SQLite would keep there a copy
-- of every page that a statement changes. An error ends the whole transaction anyway.

-- When an event was queued is the same for all receivers of an item. The later events of a run find it with the item.
ALTER TABLE room_items ADD COLUMN ahead INTEGER NOT NULL DEFAULT 0;

UPDATE OR FAIL room_items SET ahead = created_at - e.queued_at
  FROM (SELECT DISTINCT item_no, queued_at FROM room_events) e
  WHERE e.item_no = room_items.item_no AND e.queued_at <> created_at;

-- Each event becomes a closed run of one.
ALTER TABLE room_events ADD COLUMN position INTEGER NOT NULL DEFAULT 0;
ALTER TABLE room_events ADD COLUMN last_sequence INTEGER CHECK (last_sequence >= sequence);

UPDATE OR FAIL room_events SET last_sequence = sequence,
  position = coalesce((SELECT i.position FROM room_items i WHERE i.item_no = room_events.item_no), 0);

-- Every event of every run. No index leads to a sequence or orders by it: a query reads all events of its agent.
CREATE VIEW room_events_unrolled AS
  SELECT r.room_agent_no, r.sequence + i.position - r.position AS sequence, i.item_no, r.room_no, r.kind, r.flag, r.command,
    i.created_at - i.ahead AS queued_at
  FROM room_events r CROSS JOIN room_items i ON i.room_no = r.room_no
    AND i.position BETWEEN r.position AND coalesce(r.position + r.last_sequence - r.sequence, 9223372036854775807);
