ALTER TABLE room_erasures ADD COLUMN item_no INTEGER NOT NULL DEFAULT 0;
ALTER TABLE room_erasures ADD COLUMN waits INTEGER NOT NULL DEFAULT 0;
CREATE INDEX room_erasures_by_item ON room_erasures (item_no);

-- An unfinished erasure may be that of any changed message.
INSERT INTO room_erasures (item_no)
SELECT item_no FROM room_items WHERE revision > 0 AND EXISTS (SELECT 1 FROM room_erasures);

-- The keys in room_items.attachments, to find the messages that name a file.
CREATE TABLE room_attachments (
  item_no INTEGER NOT NULL REFERENCES room_items (item_no) ON DELETE CASCADE,
  media   TEXT    NOT NULL,                 -- room_media.id as text
  PRIMARY KEY (item_no, media)
) STRICT, WITHOUT ROWID;

CREATE INDEX room_attachments_by_media ON room_attachments (media);

INSERT OR IGNORE INTO room_attachments (item_no, media)
SELECT i.item_no, f.value ->> 'mxc' FROM room_items i INDEXED BY room_items_with_files, json_each(i.attachments) f
WHERE i.attachments IS NOT NULL;

DROP INDEX room_items_with_files;
