CREATE TABLE room_topics (
  item_no INTEGER PRIMARY KEY REFERENCES room_items (item_no) ON DELETE CASCADE,
  room_no INTEGER NOT NULL,
  topic   TEXT    NOT NULL,
  UNIQUE (room_no, topic)
) STRICT;

ALTER TABLE automation_runs ADD COLUMN failure_id TEXT NOT NULL DEFAULT '';

ALTER TABLE rooms ADD COLUMN turn_limit INTEGER NOT NULL DEFAULT 0;
ALTER TABLE rooms ADD COLUMN turns INTEGER NOT NULL DEFAULT 0;
ALTER TABLE rooms ADD COLUMN turns_since INTEGER;
ALTER TABLE rooms ADD COLUMN last_turn_at INTEGER;
ALTER TABLE rooms ADD COLUMN turns_paused INTEGER NOT NULL DEFAULT 0;
ALTER TABLE room_items ADD COLUMN over_turn_limit INTEGER NOT NULL DEFAULT 0;
CREATE INDEX rooms_unattended ON rooms (turns_since) WHERE turns_since IS NOT NULL;
