-- How far each person has read in each room. What was said before there were marks counts as read.
ALTER TABLE room_people ADD COLUMN read_position INTEGER NOT NULL DEFAULT 0;
UPDATE room_people SET read_position = (SELECT last_position FROM rooms WHERE rooms.room_no = room_people.room_no);

-- An invitation may lead into a room.
ALTER TABLE sign_in_links ADD COLUMN room_id BLOB CHECK (length(room_id) = 16);
