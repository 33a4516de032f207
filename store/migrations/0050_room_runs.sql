-- Agents for which a runner has started: each message that addresses them queues a run.
CREATE TABLE room_runners (
  room_agent_no INTEGER PRIMARY KEY REFERENCES room_agents (room_agent_no) ON DELETE CASCADE
) STRICT;

-- One execution of a runner's command. It is queued with its message and ends with its reply or notice.
CREATE TABLE room_runs (
  item_no       INTEGER NOT NULL REFERENCES room_items (item_no),
  room_agent_no INTEGER NOT NULL,
  room_no       INTEGER NOT NULL,
  thread_no     INTEGER NOT NULL,           -- item number of the thread's root
  floor         INTEGER NOT NULL,           -- of the agent when the run was queued; differs after a restore
  state         TEXT    NOT NULL CHECK (state IN ('queued', 'running', 'answered', 'ended')),
  id            BLOB    UNIQUE CHECK (length(id) = 16),        -- NULL: never started
  token_hash    TEXT    UNIQUE CHECK (length(token_hash) = 64),
  started_at    INTEGER,
  PRIMARY KEY (item_no, room_agent_no),
  FOREIGN KEY (room_no, room_agent_no) REFERENCES room_members (room_no, room_agent_no) ON DELETE CASCADE,
  CHECK ((id IS NULL) = (started_at IS NULL))
) STRICT, WITHOUT ROWID;
CREATE INDEX room_runs_by_member ON room_runs (room_no, room_agent_no, item_no);
CREATE INDEX room_runs_by_thread ON room_runs (thread_no, item_no);
CREATE INDEX room_runs_queued ON room_runs (room_agent_no, item_no) WHERE state = 'queued';
CREATE UNIQUE INDEX room_runs_running ON room_runs (room_agent_no, thread_no) WHERE state = 'running';
