-- Counting unread messages skips a user's own posts by their streak. Setting it on every hundredth is enough for that, and
-- rewrites little of the history.
ALTER TABLE room_items ADD COLUMN streak INTEGER NOT NULL DEFAULT 0;
UPDATE room_items SET streak = s.streak
FROM (SELECT item_no, row_number() OVER (PARTITION BY room_no, sender_no, others_before ORDER BY position) - 1 AS streak
  FROM (SELECT item_no, room_no, sender_no, position,
      position - row_number() OVER (PARTITION BY room_no, sender_no ORDER BY position) AS others_before
    FROM room_items WHERE sender_kind = 'person')) s
WHERE s.item_no = room_items.item_no AND s.streak % 100 = 99;
