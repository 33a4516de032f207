CREATE INDEX room_items_roots ON room_items (room_no, position) WHERE thread_root_no IS NULL;

-- How far a user has read a thread. For its replies, this overrides room_people.read_position.
CREATE TABLE room_thread_marks (
  room_no          INTEGER NOT NULL,
  person_no        INTEGER NOT NULL,
  thread_no        INTEGER NOT NULL,        -- item number of the thread's root
  read_position    INTEGER NOT NULL,
  skipped_position INTEGER NOT NULL,        -- the newest reply that the room's mark passed while it was folded
  PRIMARY KEY (room_no, person_no, thread_no),
  FOREIGN KEY (room_no, person_no) REFERENCES room_people (room_no, person_no) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

CREATE INDEX room_thread_marks_unread ON room_thread_marks (room_no, person_no, skipped_position) WHERE read_position < skipped_position;
