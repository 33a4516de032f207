ALTER TABLE agents ADD COLUMN is_stream INTEGER NOT NULL DEFAULT 0 CHECK (is_stream IN (0, 1));
ALTER TABLE brokers ADD COLUMN events INTEGER NOT NULL DEFAULT 0 CHECK (events IN (0, 1));
ALTER TABLE workers ADD COLUMN by_stream INTEGER NOT NULL DEFAULT 0 CHECK (by_stream IN (0, 1));
ALTER TABLE workers ADD COLUMN events_off_since INTEGER;
ALTER TABLE workers ADD COLUMN crashes INTEGER NOT NULL DEFAULT 0;
ALTER TABLE workers ADD COLUMN crashed_at INTEGER;
ALTER TABLE workers ADD COLUMN idle_at INTEGER;
ALTER TABLE queues ADD COLUMN still_since INTEGER;

-- A successor need not have a connection any more, so it is named by its own number.
UPDATE workers SET replaced_by = coalesce((SELECT o.worker_no FROM workers o WHERE o.slot_no = workers.replaced_by), 0)
WHERE replaced_by IS NOT NULL;

DROP TRIGGER worker_disconnected;
DROP TRIGGER worker_reconnected;
CREATE TRIGGER worker_disconnected AFTER UPDATE OF state, end_reason ON agent_workers WHEN NEW.state = 'offline' BEGIN
  UPDATE workers SET state = iif(NEW.end_reason = 'server_restart', 'unknown', 'offline'), offline_reason = NEW.end_reason,
    offline_since = iif(NEW.end_reason = 'not_reconnected', OLD.updated_at, NEW.updated_at),
    last_heartbeat = NEW.last_seen_at, updated_at = NEW.updated_at,
    crashes = CASE WHEN NEW.end_reason = 'server_restart' THEN crashes
      WHEN NEW.end_reason = 'connection_lost' AND NEW.updated_at < NEW.created_at + 120000000 THEN crashes + 1 ELSE 0 END,
    crashed_at = iif(NEW.end_reason = 'connection_lost', NEW.updated_at, crashed_at)
  WHERE slot_no = NEW.agent_worker_no;
END;

CREATE TRIGGER worker_reconnected AFTER UPDATE OF state ON agent_workers WHEN NEW.state = 'online' AND OLD.state = 'offline' BEGIN
  UPDATE workers SET state = 'online', offline_since = NULL, offline_reason = NULL, offline_notified = 0, replaced_by = NULL,
    last_heartbeat = NEW.last_seen_at, updated_at = NEW.updated_at, crashes = iif(OLD.end_reason = 'server_restart', crashes, 0)
  WHERE slot_no = NEW.agent_worker_no AND pid IS NEW.pid;
END;

-- Whether the server listens to the Celery events of a project's broker. The row outlives the broker, as its events do.
CREATE TABLE event_streams (
  project_no  INTEGER PRIMARY KEY REFERENCES projects (project_no),
  agent_no    INTEGER NOT NULL REFERENCES agents (agent_no), -- the reporter that its events name
  state       TEXT    NOT NULL CHECK (state IN ('listening', 'interrupted', 'off')),
  since       INTEGER NOT NULL,             -- of the state
  heard_until INTEGER,                      -- what was published before this has been read; NULL: it has never listened
  cause       TEXT    NOT NULL,             -- why the open gap began
  problem     TEXT    NOT NULL,             -- why the last attempt to subscribe failed
  unreadable  INTEGER NOT NULL DEFAULT 0    -- messages of this subscription that were no JSON
) STRICT;

-- The times in which it did not listen, but for one that is still going on.
CREATE TABLE event_stream_gaps (
  project_no INTEGER NOT NULL REFERENCES projects (project_no),
  until      INTEGER NOT NULL,
  since      INTEGER NOT NULL,
  cause      TEXT    NOT NULL,
  PRIMARY KEY (project_no, until, since)
) STRICT, WITHOUT ROWID;
