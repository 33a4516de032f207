-- Routine events leave the table events for compressed blocks once they have settled (task/pack.go). A project's blocks do not
-- overlap in positions. The bounds are those at packing: retention may have removed events since.
CREATE TABLE event_blocks (
  block_no     INTEGER PRIMARY KEY,         -- the position of its last event
  project_no   INTEGER NOT NULL REFERENCES projects (project_no),
  first_no     INTEGER NOT NULL,
  first_second INTEGER NOT NULL,
  last_second  INTEGER NOT NULL,
  events       INTEGER NOT NULL,
  heads        BLOB    NOT NULL,            -- package eventblock has both formats
  payloads     BLOB    NOT NULL
) STRICT;
CREATE INDEX event_blocks_of_project ON event_blocks (project_no, block_no);

-- Which blocks have events of a second, and which of a task. Foreign keys would need another index each.
CREATE TABLE event_block_seconds (
  project_no INTEGER NOT NULL,
  second     INTEGER NOT NULL,              -- Unix time
  block_no   INTEGER NOT NULL,
  PRIMARY KEY (project_no, second, block_no)
) STRICT, WITHOUT ROWID;

CREATE TABLE event_block_tasks (
  task_no  INTEGER NOT NULL,
  block_no INTEGER NOT NULL,
  events   INTEGER NOT NULL,
  PRIMARY KEY (task_no, block_no)
) STRICT, WITHOUT ROWID;
