ALTER TABLE room_items ADD COLUMN revision INTEGER NOT NULL DEFAULT 0;
ALTER TABLE room_items ADD COLUMN edited_at INTEGER;
ALTER TABLE room_items ADD COLUMN deleted_at INTEGER;
CREATE INDEX room_items_revised ON room_items (room_no, revision) WHERE revision > 0;
CREATE INDEX room_items_with_files ON room_items (room_no) WHERE attachments IS NOT NULL;

CREATE TABLE room_erasures (
  erasure_no INTEGER PRIMARY KEY,
  sha256     BLOB CHECK (length(sha256) = 32)
) STRICT;
