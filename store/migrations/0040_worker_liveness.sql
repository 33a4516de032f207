ALTER TABLE agent_workers ADD COLUMN end_reason TEXT;
ALTER TABLE queues ADD COLUMN unserved_notified INTEGER NOT NULL DEFAULT 0;
ALTER TABLE workers ADD COLUMN slot_no INTEGER REFERENCES agent_workers (agent_worker_no) ON DELETE SET NULL;
ALTER TABLE workers ADD COLUMN offline_since INTEGER;
ALTER TABLE workers ADD COLUMN offline_reason TEXT;
ALTER TABLE workers ADD COLUMN offline_notified INTEGER NOT NULL DEFAULT 0;
ALTER TABLE workers ADD COLUMN replaced_by INTEGER;
UPDATE workers SET offline_since = coalesce(last_heartbeat, created_at), offline_reason = iif(state = 'offline', 'shutdown', NULL)
WHERE state <> 'online';
CREATE INDEX workers_by_slot ON workers (slot_no) WHERE slot_no IS NOT NULL;
CREATE INDEX workers_recent ON workers (project_no, offline_since);

-- A worker is alive while its connection is. A connection that the server itself ended says nothing about the worker.
CREATE TRIGGER worker_disconnected AFTER UPDATE OF state, end_reason ON agent_workers WHEN NEW.state = 'offline' BEGIN
  UPDATE workers SET state = iif(NEW.end_reason = 'server_restart', 'unknown', 'offline'), offline_reason = NEW.end_reason,
    offline_since = iif(NEW.end_reason = 'not_reconnected', OLD.updated_at, NEW.updated_at),
    last_heartbeat = NEW.last_seen_at, updated_at = NEW.updated_at
  WHERE slot_no = NEW.agent_worker_no;
END;

CREATE TRIGGER worker_reconnected AFTER UPDATE OF state ON agent_workers WHEN NEW.state = 'online' AND OLD.state = 'offline' BEGIN
  UPDATE workers SET state = 'online', offline_since = NULL, offline_reason = NULL, offline_notified = 0, replaced_by = NULL,
    last_heartbeat = NEW.last_seen_at, updated_at = NEW.updated_at
  WHERE slot_no = NEW.agent_worker_no AND pid IS NEW.pid;
END;
