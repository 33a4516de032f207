ALTER TABLE room_runs ADD COLUMN written_at INTEGER;
ALTER TABLE bridges ADD COLUMN is_behind INTEGER NOT NULL DEFAULT 0 CHECK (is_behind IN (0, 1));

UPDATE room_runs AS u SET written_at = (SELECT coalesce(edited_at, created_at) FROM room_items i WHERE i.item_no = u.item_no)
WHERE state = 'queued' AND EXISTS (SELECT 1 FROM bridge_messages m WHERE m.item_no = u.item_no AND m.author_id <> '');
