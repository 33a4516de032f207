-- The runs that a notice in another thread has told how to stop. While one is open, a stop in that thread covers the run's thread too.
CREATE TABLE room_stop_hints (
  item_no       INTEGER NOT NULL,
  room_agent_no INTEGER NOT NULL,
  thread_no     INTEGER NOT NULL,           -- item number of the root of the notice's thread
  PRIMARY KEY (item_no, room_agent_no, thread_no),
  FOREIGN KEY (item_no, room_agent_no) REFERENCES room_runs (item_no, room_agent_no) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
CREATE INDEX room_stop_hints_by_thread ON room_stop_hints (thread_no);
