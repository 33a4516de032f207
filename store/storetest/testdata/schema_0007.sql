-- The schema of version 7 as it was released, without its comments. Never edited: tests migrate from it.
CREATE TABLE meta (
  key   TEXT PRIMARY KEY NOT NULL,
  value BLOB NOT NULL
) STRICT;
CREATE TABLE projects (
  project_no              INTEGER PRIMARY KEY AUTOINCREMENT,
  id                      BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  slug                    TEXT    NOT NULL UNIQUE CHECK (length(slug) BETWEEN 3 AND 50),
  name                    TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 200),
  description             TEXT    CHECK (length(description) <= 2000),
  environment             TEXT    NOT NULL,
  timezone                TEXT    NOT NULL,
  retention_days          INTEGER NOT NULL CHECK (retention_days BETWEEN 1 AND 3650),
  is_active               INTEGER NOT NULL CHECK (is_active IN (0, 1)),
  default_scheduler_owner TEXT    NOT NULL,
  allowed_schedulers      TEXT,
  created_at              INTEGER NOT NULL,
  updated_at              INTEGER NOT NULL
) STRICT;
CREATE TABLE agents (
  agent_no           INTEGER PRIMARY KEY AUTOINCREMENT,
  id                 BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no         INTEGER NOT NULL REFERENCES projects (project_no),
  name               TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 200),
  token_hash         TEXT    NOT NULL UNIQUE CHECK (length(token_hash) = 64),
  protocol_version   TEXT    NOT NULL,
  framework_adapter  TEXT    NOT NULL,
  engine_adapters    TEXT    NOT NULL,
  scheduler_adapters TEXT    NOT NULL,
  capabilities       TEXT    NOT NULL,
  state              TEXT    NOT NULL CHECK (state IN ('online', 'offline', 'unknown')),
  host               TEXT    NOT NULL,
  agent_version      TEXT,
  runtime_features   TEXT,
  last_seen_at       INTEGER,
  last_connect_at    INTEGER,
  offline_since      INTEGER,
  revoked_at         INTEGER,
  created_at         INTEGER NOT NULL,
  updated_at         INTEGER NOT NULL,
  offline_told       INTEGER,
  CHECK ((state = 'offline') = (offline_since IS NOT NULL))
) STRICT;
CREATE UNIQUE INDEX agents_name ON agents (project_no, name) WHERE revoked_at IS NULL;
CREATE INDEX agents_online ON agents (last_seen_at) WHERE state = 'online';
CREATE INDEX agents_untold ON agents (offline_since, agent_no)
  WHERE state = 'offline' AND revoked_at IS NULL AND offline_told IS NOT offline_since;
CREATE TABLE agent_workers (
  agent_worker_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id              BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  agent_no        INTEGER NOT NULL REFERENCES agents (agent_no),
  worker_id       TEXT    NOT NULL,
  role            TEXT,
  framework       TEXT    NOT NULL,
  pid             INTEGER,
  started_at      INTEGER,
  state           TEXT    NOT NULL CHECK (state IN ('online', 'offline')),
  last_seen_at    INTEGER NOT NULL,
  last_connect_at INTEGER NOT NULL,
  created_at      INTEGER NOT NULL,
  updated_at      INTEGER NOT NULL,
  UNIQUE (agent_no, worker_id)
) STRICT;
CREATE TABLE agent_status (
  status_no   INTEGER PRIMARY KEY AUTOINCREMENT,
  agent_no    INTEGER NOT NULL REFERENCES agents (agent_no),
  captured_at INTEGER NOT NULL,
  received_at INTEGER NOT NULL,
  payload     TEXT    NOT NULL
) STRICT;
CREATE INDEX agent_status_by_agent ON agent_status (agent_no, status_no);
CREATE TABLE telemetry_losses (
  agent_no    INTEGER NOT NULL REFERENCES agents (agent_no),
  buffer_id   TEXT    NOT NULL,
  runtime_id  TEXT    NOT NULL,
  payload     TEXT    NOT NULL,
  first_at    INTEGER NOT NULL,
  updated_at  INTEGER NOT NULL,
  PRIMARY KEY (agent_no, buffer_id, runtime_id)
) STRICT;
CREATE TABLE api_keys (
  api_key_no   INTEGER PRIMARY KEY AUTOINCREMENT,
  id           BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  name         TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 200),
  prefix       TEXT    NOT NULL,
  key_hash     TEXT    NOT NULL UNIQUE CHECK (length(key_hash) = 64),
  role         TEXT    NOT NULL CHECK (role IN ('viewer', 'operator', 'admin', 'auditor')),
  scopes       TEXT    NOT NULL,
  project_no   INTEGER REFERENCES projects (project_no),
  created_by   TEXT    NOT NULL,
  created_at   INTEGER NOT NULL,
  expires_at   INTEGER,
  last_used_at INTEGER,
  revoked_at   INTEGER
) STRICT;
CREATE TABLE tasks (
  task_no        INTEGER PRIMARY KEY AUTOINCREMENT,
  id             BLOB    NOT NULL CHECK (length(id) = 16),
  project_no     INTEGER NOT NULL REFERENCES projects (project_no),
  engine         TEXT    NOT NULL,
  task_id        TEXT    NOT NULL,
  name           TEXT    NOT NULL,
  queue          TEXT,
  state          TEXT    NOT NULL CHECK (state IN
                   ('pending', 'received', 'started', 'success', 'failure', 'retry', 'revoked', 'rejected', 'unknown')),
  priority       TEXT    NOT NULL CHECK (priority IN ('critical', 'high', 'normal', 'low')),
  args           TEXT,
  kwargs         TEXT,
  result         TEXT,
  exception      TEXT,
  traceback      TEXT,
  retry_count    INTEGER NOT NULL DEFAULT 0,
  eta            INTEGER,
  received_at    INTEGER,
  started_at     INTEGER,
  finished_at    INTEGER,
  runtime_ms     INTEGER,
  worker_name    TEXT,
  parent_task_id TEXT,
  root_task_id   TEXT,
  tags           TEXT    NOT NULL DEFAULT '[]',
  created_at     INTEGER NOT NULL,
  updated_at     INTEGER NOT NULL,
  UNIQUE (project_no, id)
) STRICT;
CREATE UNIQUE INDEX tasks_identity ON tasks (project_no, engine, task_id);
CREATE INDEX tasks_failed ON tasks (project_no, id) WHERE state = 'failure';
CREATE INDEX tasks_started ON tasks (started_at) WHERE state = 'started';
CREATE INDEX tasks_root ON tasks (project_no, root_task_id) WHERE root_task_id IS NOT NULL;
CREATE TABLE events (
  event_no    INTEGER PRIMARY KEY AUTOINCREMENT,
  id          BLOB    NOT NULL CHECK (length(id) = 16),
  project_no  INTEGER NOT NULL REFERENCES projects (project_no),
  agent_no    INTEGER NOT NULL REFERENCES agents (agent_no),
  task_no     INTEGER,
  engine      TEXT    NOT NULL,
  task_id     TEXT    NOT NULL,
  kind        TEXT    NOT NULL,
  occurred_at INTEGER NOT NULL,
  time_replaced INTEGER NOT NULL DEFAULT 0 CHECK (time_replaced IN (0, 1)),
  payload     TEXT    NOT NULL
) STRICT;
CREATE UNIQUE INDEX events_identity ON events (project_no, occurred_at, id);
CREATE UNIQUE INDEX events_replaced ON events (project_no, id) WHERE time_replaced = 1;
CREATE INDEX events_of_task ON events (task_no, event_no) WHERE task_no IS NOT NULL;
CREATE TABLE workers (
  worker_no      INTEGER PRIMARY KEY AUTOINCREMENT,
  id             BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no     INTEGER NOT NULL REFERENCES projects (project_no),
  engine         TEXT    NOT NULL,
  name           TEXT    NOT NULL,
  hostname       TEXT,
  pid            INTEGER,
  concurrency    INTEGER,
  queues         TEXT    NOT NULL DEFAULT '[]',
  state          TEXT    NOT NULL CHECK (state IN ('online', 'offline', 'draining', 'unknown')),
  last_heartbeat INTEGER,
  load_average   TEXT,
  active_tasks   INTEGER NOT NULL DEFAULT 0,
  processed      INTEGER NOT NULL DEFAULT 0,
  failed         INTEGER NOT NULL DEFAULT 0,
  succeeded      INTEGER NOT NULL DEFAULT 0,
  retried        INTEGER NOT NULL DEFAULT 0,
  metadata       TEXT    NOT NULL DEFAULT '{}',
  created_at     INTEGER NOT NULL,
  updated_at     INTEGER NOT NULL,
  UNIQUE (project_no, engine, name)
) STRICT;
CREATE TABLE queues (
  queue_no        INTEGER PRIMARY KEY AUTOINCREMENT,
  id              BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no      INTEGER NOT NULL REFERENCES projects (project_no),
  engine          TEXT    NOT NULL,
  name            TEXT    NOT NULL,
  broker_type     TEXT,
  broker_url_hint TEXT,
  pending_count   INTEGER,
  last_seen_at    INTEGER NOT NULL,
  created_at      INTEGER NOT NULL,
  UNIQUE (project_no, engine, name)
) STRICT;
CREATE TABLE commands (
  command_no      INTEGER PRIMARY KEY AUTOINCREMENT,
  id              BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no      INTEGER NOT NULL REFERENCES projects (project_no),
  agent_no        INTEGER REFERENCES agents (agent_no),
  issued_by       TEXT    CHECK (length(issued_by) <= 64),
  action          TEXT    NOT NULL CHECK (length(action) BETWEEN 1 AND 80),
  target_type     TEXT    NOT NULL CHECK (length(target_type) BETWEEN 1 AND 40),
  target_id       TEXT    CHECK (length(target_id) <= 200),
  payload         TEXT    NOT NULL,
  retry_engine    TEXT,
  idempotency_key TEXT    CHECK (length(idempotency_key) BETWEEN 1 AND 200),
  status          TEXT    NOT NULL CHECK (status IN
                    ('pending', 'dispatched', 'completed', 'failed', 'timeout', 'cancelled')),
  result          TEXT,
  error           TEXT    CHECK (length(error) <= 1024),
  issued_at       INTEGER NOT NULL,
  dispatched_at   INTEGER,
  acked_at        INTEGER,
  completed_at    INTEGER,
  timeout_at      INTEGER NOT NULL,
  source_ip       TEXT,
  parent_no INTEGER,
  CHECK ((status IN ('completed', 'failed', 'timeout', 'cancelled')) = (completed_at IS NOT NULL)),
  CHECK (status <> 'dispatched' OR dispatched_at IS NOT NULL)
) STRICT;
CREATE UNIQUE INDEX commands_idempotency ON commands (project_no, idempotency_key) WHERE idempotency_key IS NOT NULL;
CREATE INDEX commands_open ON commands (agent_no, issued_at, command_no) WHERE status IN ('pending', 'dispatched');
CREATE INDEX commands_deadline ON commands (timeout_at) WHERE status IN ('pending', 'dispatched');
CREATE INDEX commands_by_project ON commands (project_no, command_no);
CREATE INDEX commands_children ON commands (agent_no, issued_at, command_no) WHERE parent_no IS NOT NULL AND status = 'pending';
CREATE TABLE deliveries (
  delivery_no INTEGER PRIMARY KEY AUTOINCREMENT,
  command_no  INTEGER NOT NULL REFERENCES commands (command_no) ON DELETE CASCADE,
  attempt     INTEGER NOT NULL CHECK (attempt >= 1),
  transport   TEXT    NOT NULL CHECK (transport IN ('ws', 'longpoll')),
  session_id  TEXT    NOT NULL,
  worker_id   TEXT    NOT NULL,
  claimed_at  INTEGER NOT NULL,
  sent_at     INTEGER,
  acked_at    INTEGER,
  finished_at INTEGER,
  outcome     TEXT    NOT NULL CHECK (outcome IN
                ('in_flight', 'send_failed', 'sign_failed', 'acked', 'success', 'failed', 'superseded', 'timeout')),
  reason      TEXT,
  UNIQUE (command_no, attempt),
  CHECK ((outcome IN ('in_flight', 'acked')) = (finished_at IS NULL))
) STRICT;
CREATE TABLE command_transitions (
  transition_no INTEGER PRIMARY KEY AUTOINCREMENT,
  command_no    INTEGER NOT NULL REFERENCES commands (command_no) ON DELETE CASCADE,
  project_no    INTEGER NOT NULL REFERENCES projects (project_no),
  at            INTEGER NOT NULL,
  event         TEXT    NOT NULL CHECK (event IN ('issued', 'claimed', 'redelivered', 'reverted', 'acked', 'completed',
                  'failed', 'timeout', 'cancelled', 'late_result')),
  status        TEXT    NOT NULL,
  detail        TEXT
) STRICT;
CREATE INDEX command_transitions_of_command ON command_transitions (command_no, transition_no);
CREATE TABLE audit_log (
  audit_no    INTEGER PRIMARY KEY AUTOINCREMENT,
  event_id    BLOB    NOT NULL CHECK (length(event_id) = 16),
  project_no  INTEGER REFERENCES projects (project_no),
  user_id     TEXT,
  action      TEXT    NOT NULL,
  target_type TEXT    NOT NULL,
  target_id   TEXT,
  result      TEXT    NOT NULL,
  outcome     TEXT    NOT NULL CHECK (outcome IN ('allow', 'deny', 'error', 'failure')),
  metadata    TEXT    NOT NULL,
  source_ip   TEXT,
  user_agent  TEXT,
  occurred_at INTEGER NOT NULL,
  key_id      TEXT    NOT NULL,
  mac         BLOB    NOT NULL CHECK (length(mac) = 32)
) STRICT;
CREATE INDEX audit_by_project ON audit_log (project_no, audit_no);
CREATE TABLE people (
  person_no      INTEGER PRIMARY KEY AUTOINCREMENT,
  id             BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  kind           TEXT    NOT NULL CHECK (kind IN ('person', 'operator', 'bootstrap')),
  name           TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 200),
  email          TEXT    NOT NULL UNIQUE CHECK (email = lower(email)),
  password_hash  TEXT,
  role           TEXT    NOT NULL CHECK (role IN ('user', 'admin')),
  sessions_after INTEGER NOT NULL,
  disabled_at    INTEGER,
  created_at     INTEGER NOT NULL,
  updated_at     INTEGER NOT NULL,
  CHECK (kind <> 'bootstrap' OR role = 'user')
) STRICT;
CREATE UNIQUE INDEX people_operator ON people (kind) WHERE kind <> 'person';
CREATE TABLE registration_keys (
  registration_key_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id                  BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  kind                TEXT    NOT NULL CHECK (kind IN ('registration', 'bootstrap')),
  label               TEXT    NOT NULL CHECK (length(label) <= 200),
  key_hash            TEXT    NOT NULL UNIQUE CHECK (length(key_hash) = 64),
  person_no           INTEGER NOT NULL REFERENCES people (person_no),
  created_at          INTEGER NOT NULL,
  revoked_at          INTEGER
) STRICT;
CREATE TABLE room_agents (
  room_agent_no    INTEGER PRIMARY KEY AUTOINCREMENT,
  id               BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  name             TEXT    NOT NULL UNIQUE CHECK (length(name) BETWEEN 1 AND 200),
  owner_no         INTEGER REFERENCES people (person_no),
  parent_no        INTEGER REFERENCES room_agents (room_agent_no) ON DELETE SET NULL,
  agent_type       TEXT,
  description      TEXT    NOT NULL,
  display_name     TEXT,
  icon_url         TEXT,
  connector_type   TEXT    NOT NULL,
  connection_model TEXT    NOT NULL CHECK (connection_model IN
                     ('always_on', 'session_addressable', 'session_passive', 'auto_session')),
  profile          TEXT    NOT NULL,
  tools            TEXT    NOT NULL,
  models           TEXT    NOT NULL,
  metadata         TEXT    NOT NULL,
  key_hash         TEXT    NOT NULL UNIQUE CHECK (length(key_hash) = 64),
  policy           TEXT,
  head             INTEGER NOT NULL DEFAULT 0 CHECK (head >= 0),
  floor            INTEGER NOT NULL DEFAULT 0,
  holes            INTEGER NOT NULL DEFAULT 0 CHECK (holes >= 0),
  key_set_at       INTEGER NOT NULL,
  created_at       INTEGER NOT NULL,
  updated_at       INTEGER NOT NULL
) STRICT;
CREATE INDEX room_agents_owner ON room_agents (owner_no);
CREATE TABLE room_groups (
  room_group_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id            BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  name          TEXT    NOT NULL UNIQUE CHECK (length(name) BETWEEN 1 AND 200),
  description   TEXT    NOT NULL,
  owner_no      INTEGER REFERENCES people (person_no),
  created_at    INTEGER NOT NULL
) STRICT;
CREATE TABLE rooms (
  room_no          INTEGER PRIMARY KEY AUTOINCREMENT,
  id               BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  name             TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 200),
  description      TEXT    NOT NULL,
  instructions     TEXT    NOT NULL,
  channel_type     TEXT    NOT NULL CHECK (channel_type IN ('channel_public', 'channel_private', 'direct', 'group', 'lobby')),
  chat             INTEGER NOT NULL CHECK (chat IN (0, 1)),
  owner_no         INTEGER REFERENCES people (person_no),
  room_group_no    INTEGER REFERENCES room_groups (room_group_no),
  read_visibility  TEXT    NOT NULL CHECK (read_visibility IN ('public', 'private')),
  write_visibility TEXT    NOT NULL CHECK (write_visibility IN ('public', 'private')),
  internal_only    INTEGER NOT NULL CHECK (internal_only IN (0, 1)),
  last_position    INTEGER NOT NULL DEFAULT 0,
  cast_revision    INTEGER NOT NULL DEFAULT (random()),
  archived_at      INTEGER,
  deleted_at       INTEGER,
  created_at       INTEGER NOT NULL,
  updated_at       INTEGER NOT NULL,
  CHECK (write_visibility = 'private' OR read_visibility = 'public')
) STRICT;
CREATE INDEX rooms_deleted ON rooms (room_no) WHERE deleted_at IS NOT NULL;
CREATE TABLE room_members (
  room_no         INTEGER NOT NULL REFERENCES rooms (room_no),
  room_agent_no   INTEGER NOT NULL REFERENCES room_agents (room_agent_no),
  alias           TEXT    COLLATE NOCASE,
  listening       INTEGER NOT NULL CHECK (listening IN (0, 1)),
  joined_position INTEGER NOT NULL,
  joined_at       INTEGER NOT NULL,
  PRIMARY KEY (room_no, room_agent_no),
  UNIQUE (room_no, alias)
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX room_members_by_agent ON room_members (room_agent_no, room_no);
CREATE TABLE room_people (
  room_no         INTEGER NOT NULL REFERENCES rooms (room_no),
  person_no       INTEGER NOT NULL REFERENCES people (person_no),
  manager         INTEGER NOT NULL CHECK (manager IN (0, 1)),
  joined_position INTEGER NOT NULL,
  joined_at       INTEGER NOT NULL,
  PRIMARY KEY (room_no, person_no)
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX room_people_by_person ON room_people (person_no, room_no);
CREATE TABLE room_roles (
  room_role_no INTEGER PRIMARY KEY AUTOINCREMENT,
  room_no      INTEGER NOT NULL REFERENCES rooms (room_no),
  name         TEXT    NOT NULL COLLATE NOCASE CHECK (length(name) BETWEEN 1 AND 200),
  exclusive    INTEGER NOT NULL CHECK (exclusive IN (0, 1)),
  instructions TEXT    NOT NULL,
  created_at   INTEGER NOT NULL,
  updated_at   INTEGER NOT NULL,
  UNIQUE (room_no, name)
) STRICT;
CREATE TABLE room_items (
  item_no        INTEGER PRIMARY KEY AUTOINCREMENT,
  room_no        INTEGER NOT NULL REFERENCES rooms (room_no),
  position       INTEGER NOT NULL,
  id             BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  kind           TEXT    NOT NULL CHECK (kind IN ('message', 'command', 'room_join')),
  sender_kind    TEXT    NOT NULL CHECK (sender_kind IN ('agent', 'person', 'platform')),
  sender_no      INTEGER NOT NULL,
  sender_id      TEXT    NOT NULL,
  sender_name    TEXT    NOT NULL CHECK (length(sender_name) > 0),
  on_behalf_of   TEXT,
  body           TEXT    NOT NULL,
  thread_root_no INTEGER REFERENCES room_items (item_no),
  attachments    TEXT,
  automatic      INTEGER NOT NULL CHECK (automatic IN (0, 1)),
  request_id     TEXT,
  request_digest BLOB    CHECK (length(request_digest) = 32),
  created_at     INTEGER NOT NULL,
  UNIQUE (room_no, position),
  CHECK ((request_id IS NULL) = (request_digest IS NULL))
) STRICT;
CREATE UNIQUE INDEX room_items_request ON room_items (room_no, sender_kind, sender_no, request_id) WHERE request_id IS NOT NULL;
CREATE INDEX room_items_thread ON room_items (thread_root_no, item_no) WHERE thread_root_no IS NOT NULL;
CREATE TABLE room_events (
  room_agent_no INTEGER NOT NULL,
  sequence      INTEGER NOT NULL CHECK (sequence BETWEEN 1 AND 9007199254740991),
  item_no       INTEGER NOT NULL,
  room_no       INTEGER NOT NULL,
  kind          INTEGER NOT NULL CHECK (kind BETWEEN 1 AND 3),
  flag          INTEGER NOT NULL CHECK (flag IN (0, 1)),
  command       TEXT,
  queued_at     INTEGER NOT NULL,
  PRIMARY KEY (room_agent_no, sequence),
  CHECK ((kind = 2) = (command IS NOT NULL))
) STRICT, WITHOUT ROWID;
CREATE TABLE room_dropped (
  room_agent_no   INTEGER NOT NULL,
  room_no         INTEGER NOT NULL,
  dropped_through INTEGER NOT NULL,
  PRIMARY KEY (room_agent_no, room_no)
) STRICT, WITHOUT ROWID;
CREATE TABLE room_links (
  room_link_no   INTEGER PRIMARY KEY AUTOINCREMENT,
  room_no        INTEGER NOT NULL REFERENCES rooms (room_no),
  target_room_no INTEGER NOT NULL REFERENCES rooms (room_no),
  label          TEXT    NOT NULL,
  created_at     INTEGER NOT NULL,
  UNIQUE (room_no, target_room_no),
  CHECK (room_no <> target_room_no)
) STRICT;
CREATE INDEX room_links_target ON room_links (target_room_no);
CREATE TABLE room_references (
  room_reference_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id                BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  type              TEXT    NOT NULL,
  name              TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 200),
  description       TEXT    NOT NULL,
  instructions      TEXT    NOT NULL,
  value             TEXT    NOT NULL,
  owner_no          INTEGER REFERENCES people (person_no),
  read_visibility   TEXT    NOT NULL CHECK (read_visibility IN ('public', 'private')),
  write_visibility  TEXT    NOT NULL CHECK (write_visibility IN ('public', 'private')),
  created_at        INTEGER NOT NULL,
  updated_at        INTEGER NOT NULL,
  CHECK (write_visibility = 'private' OR read_visibility = 'public')
) STRICT;
CREATE TABLE room_reference_uses (
  room_no           INTEGER NOT NULL REFERENCES rooms (room_no),
  room_reference_no INTEGER NOT NULL REFERENCES room_references (room_reference_no),
  PRIMARY KEY (room_no, room_reference_no)
) STRICT, WITHOUT ROWID;
CREATE INDEX room_reference_uses_by_reference ON room_reference_uses (room_reference_no);
CREATE TABLE room_documents (
  room_document_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id               BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  room_no          INTEGER NOT NULL REFERENCES rooms (room_no),
  name             TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 200),
  description      TEXT    NOT NULL,
  instructions     TEXT    NOT NULL,
  scope            TEXT    NOT NULL CHECK (scope IN ('room', 'agent')),
  content          TEXT    NOT NULL CHECK (length(CAST(content AS BLOB)) <= 1048576),
  created_by       BLOB    CHECK (length(created_by) = 16),
  created_at       INTEGER NOT NULL,
  updated_at       INTEGER NOT NULL
) STRICT;
CREATE INDEX room_documents_by_room ON room_documents (room_no, room_document_no);
CREATE TABLE room_media (
  room_media_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id            BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  room_no       INTEGER NOT NULL REFERENCES rooms (room_no),
  sha256        BLOB    NOT NULL CHECK (length(sha256) = 32),
  size          INTEGER NOT NULL CHECK (size > 0),
  mimetype      TEXT    NOT NULL,
  filename      TEXT    NOT NULL,
  sender_kind   TEXT    NOT NULL CHECK (sender_kind IN ('agent', 'person')),
  sender_no     INTEGER NOT NULL,
  created_at    INTEGER NOT NULL
) STRICT;
CREATE INDEX room_media_by_content ON room_media (sha256);
CREATE INDEX room_media_by_room ON room_media (room_no);
CREATE TRIGGER room_members_added AFTER INSERT ON room_members BEGIN
  UPDATE rooms SET cast_revision = random() WHERE room_no = NEW.room_no;
END;
CREATE TRIGGER room_members_changed AFTER UPDATE ON room_members BEGIN
  UPDATE rooms SET cast_revision = random() WHERE room_no = NEW.room_no;
END;
CREATE TRIGGER room_members_removed AFTER DELETE ON room_members BEGIN
  UPDATE rooms SET cast_revision = random() WHERE room_no = OLD.room_no;
END;
CREATE TRIGGER room_roles_added AFTER INSERT ON room_roles BEGIN
  UPDATE rooms SET cast_revision = random() WHERE room_no = NEW.room_no;
END;
CREATE TRIGGER room_roles_changed AFTER UPDATE ON room_roles BEGIN
  UPDATE rooms SET cast_revision = random() WHERE room_no = NEW.room_no;
END;
CREATE TRIGGER room_roles_removed AFTER DELETE ON room_roles BEGIN
  UPDATE rooms SET cast_revision = random() WHERE room_no = OLD.room_no;
END;
CREATE TRIGGER room_agents_changed AFTER UPDATE OF name, owner_no, connection_model, profile, policy ON room_agents BEGIN
  UPDATE rooms SET cast_revision = random()
  WHERE room_no IN (SELECT room_no FROM room_members WHERE room_agent_no = NEW.room_agent_no);
END;
CREATE TRIGGER rooms_changed AFTER UPDATE OF name, channel_type, room_group_no, archived_at, deleted_at ON rooms BEGIN
  UPDATE rooms SET cast_revision = random() WHERE room_no = NEW.room_no;
END;
CREATE TABLE daemons (
  daemon_no        INTEGER PRIMARY KEY AUTOINCREMENT,
  id               BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  name             TEXT    NOT NULL CHECK (length(CAST(name AS BLOB)) BETWEEN 1 AND 128),
  role             INTEGER NOT NULL CHECK (role BETWEEN 1 AND 3),
  software         TEXT    NOT NULL,
  major            INTEGER NOT NULL,
  minor            INTEGER NOT NULL,
  negotiated_minor INTEGER NOT NULL,
  limits           BLOB    NOT NULL,
  generation       INTEGER NOT NULL CHECK (generation >= 1),
  generation_used  INTEGER NOT NULL CHECK (generation_used >= 0),
  instance_id      BLOB    NOT NULL CHECK (length(instance_id) = 16),
  state_epoch      BLOB    NOT NULL CHECK (length(state_epoch) = 16),
  epoch_since      INTEGER NOT NULL,
  first_epoch      BLOB    NOT NULL CHECK (length(first_epoch) = 16),
  previous_epoch   BLOB    CHECK (length(previous_epoch) = 16),
  paused           INTEGER NOT NULL DEFAULT 0 CHECK (paused IN (0, 1)),
  online           INTEGER NOT NULL CHECK (online IN (0, 1)),
  registered_at    INTEGER NOT NULL,
  last_seen_at     INTEGER NOT NULL,
  offline_at       INTEGER,
  clock_skew_ms    INTEGER NOT NULL DEFAULT 0,
  remote           TEXT    NOT NULL DEFAULT '',
  created_at       INTEGER NOT NULL,
  forgotten_at     INTEGER
) STRICT;
CREATE TABLE daemon_capabilities (
  daemon_no INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  name      TEXT    NOT NULL,
  PRIMARY KEY (daemon_no, name)
) STRICT, WITHOUT ROWID;
CREATE TABLE archive_alerts (
  alert_no   INTEGER PRIMARY KEY AUTOINCREMENT,
  daemon_no  INTEGER REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  job_no     INTEGER REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  kind       TEXT    NOT NULL,
  detail     TEXT    NOT NULL,
  raised_at  INTEGER NOT NULL,
  last_at    INTEGER NOT NULL,
  times      INTEGER NOT NULL DEFAULT 1,
  cleared_at INTEGER
) STRICT;
CREATE UNIQUE INDEX archive_alerts_open ON archive_alerts (kind, coalesce(daemon_no, 0), coalesce(job_no, 0)) WHERE cleared_at IS NULL;
CREATE TABLE archive_routes (
  route_no         INTEGER PRIMARY KEY AUTOINCREMENT,
  id               BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  name             TEXT    NOT NULL,
  kind             INTEGER NOT NULL,
  source_daemon_no INTEGER NOT NULL REFERENCES daemons (daemon_no),
  target_daemon_no INTEGER NOT NULL REFERENCES daemons (daemon_no),
  route            BLOB    NOT NULL,
  state            INTEGER NOT NULL,
  broken           INTEGER NOT NULL DEFAULT 0 CHECK (broken IN (0, 1)),
  error            BLOB,
  created_at       INTEGER NOT NULL,
  updated_at       INTEGER NOT NULL,
  removed_at       INTEGER
) STRICT;
CREATE UNIQUE INDEX archive_routes_name ON archive_routes (name) WHERE removed_at IS NULL;
CREATE TABLE archive_route_sides (
  route_no            INTEGER NOT NULL REFERENCES archive_routes (route_no) ON DELETE CASCADE,
  side                INTEGER NOT NULL CHECK (side IN (1, 2)),
  daemon_no           INTEGER NOT NULL REFERENCES daemons (daemon_no),
  creation_command_id BLOB    NOT NULL CHECK (length(creation_command_id) = 16),
  latest_command_id   BLOB    NOT NULL CHECK (length(latest_command_id) = 16),
  accepted            INTEGER NOT NULL DEFAULT 0 CHECK (accepted IN (0, 1)),
  nonce               TEXT    NOT NULL,
  last_sequence       INTEGER NOT NULL DEFAULT 0,
  fresh_after         INTEGER NOT NULL DEFAULT 0,
  state               INTEGER NOT NULL DEFAULT 10,
  probe               BLOB,
  error               BLOB,
  quarantined         INTEGER NOT NULL DEFAULT 0 CHECK (quarantined IN (0, 1)),
  quarantine          TEXT    NOT NULL DEFAULT '',
  asked_no            INTEGER NOT NULL DEFAULT 0,
  asked_after         INTEGER NOT NULL DEFAULT 0,
  remove_command_id   BLOB    CHECK (length(remove_command_id) = 16),
  updated_at          INTEGER NOT NULL,
  PRIMARY KEY (route_no, side)
) STRICT;
CREATE TABLE archive_route_updates (
  route_no            INTEGER NOT NULL REFERENCES archive_routes (route_no) ON DELETE CASCADE,
  side                INTEGER NOT NULL CHECK (side IN (1, 2)),
  creation_command_id BLOB    NOT NULL CHECK (length(creation_command_id) = 16),
  sequence            INTEGER NOT NULL CHECK (sequence >= 1),
  update_id           BLOB    NOT NULL CHECK (length(update_id) = 16),
  buffered            INTEGER NOT NULL DEFAULT 0 CHECK (buffered IN (0, 1)),
  message             BLOB    NOT NULL,
  received_at         INTEGER NOT NULL,
  PRIMARY KEY (route_no, side, creation_command_id, sequence)
) STRICT;
CREATE TABLE archive_previews (
  preview_no              INTEGER PRIMARY KEY AUTOINCREMENT,
  id                      BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  operation               INTEGER NOT NULL,
  request                 TEXT    NOT NULL,
  state                   TEXT    NOT NULL CHECK (state IN ('running', 'passed', 'failed')),
  created_by              TEXT    NOT NULL DEFAULT '',
  source_content_revision TEXT,
  target_content_revision TEXT,
  draft                   BLOB,
  summary                 TEXT    NOT NULL DEFAULT '{}',
  warnings                TEXT    NOT NULL DEFAULT '[]',
  error                   BLOB,
  job_no                  INTEGER REFERENCES archive_jobs (job_no),
  created_at              INTEGER NOT NULL,
  finished_at             INTEGER
) STRICT;
CREATE TABLE archive_preview_files (
  preview_no    INTEGER NOT NULL REFERENCES archive_previews (preview_no) ON DELETE CASCADE,
  file_index    INTEGER NOT NULL,
  path          TEXT    NOT NULL,
  action        INTEGER NOT NULL,
  method        INTEGER NOT NULL,
  logical_bytes INTEGER NOT NULL,
  warning       TEXT    NOT NULL DEFAULT '',
  PRIMARY KEY (preview_no, file_index)
) STRICT, WITHOUT ROWID;
CREATE TABLE archive_jobs (
  job_no            INTEGER PRIMARY KEY AUTOINCREMENT,
  id                BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  operation         INTEGER NOT NULL CHECK (operation BETWEEN 0 AND 3),
  parent_job_no     INTEGER REFERENCES archive_jobs (job_no),
  source_daemon_no  INTEGER REFERENCES daemons (daemon_no),
  target_daemon_no  INTEGER REFERENCES daemons (daemon_no),
  route_no          INTEGER REFERENCES archive_routes (route_no),
  title             TEXT    NOT NULL,
  request           TEXT    NOT NULL,
  placeholder       INTEGER NOT NULL DEFAULT 0 CHECK (placeholder IN (0, 1)),
  definition        BLOB,
  definition_sha256 TEXT,
  state             INTEGER NOT NULL,
  kept_state        INTEGER NOT NULL DEFAULT 0,
  wait_reason       INTEGER NOT NULL DEFAULT 0,
  wait_detail       TEXT    NOT NULL DEFAULT '',
  retry_at          INTEGER,
  outcome           INTEGER NOT NULL DEFAULT 0,
  error             BLOB,
  revision          INTEGER NOT NULL DEFAULT 0,
  last_sequence     INTEGER NOT NULL DEFAULT 0,
  plan_position     INTEGER NOT NULL DEFAULT 0,
  step_attempt      INTEGER NOT NULL DEFAULT 0,
  step_failures     INTEGER NOT NULL DEFAULT 0,
  step_allowance    INTEGER NOT NULL DEFAULT 5,
  committed         INTEGER NOT NULL DEFAULT 0 CHECK (committed IN (0, 1)),
  undone            INTEGER NOT NULL DEFAULT 0 CHECK (undone IN (0, 1)),
  progress          BLOB,
  overall_permille  INTEGER NOT NULL DEFAULT 0,
  moved_at          INTEGER,
  retain_until      INTEGER,
  ended_by_person   INTEGER NOT NULL DEFAULT 0 CHECK (ended_by_person IN (0, 1)),
  created_by        TEXT    NOT NULL DEFAULT '',
  created_at        INTEGER NOT NULL,
  started_at        INTEGER,
  ended_at          INTEGER
) STRICT;
CREATE INDEX archive_jobs_open ON archive_jobs (state, job_no) WHERE state < 90;
CREATE TABLE archive_participants (
  job_no                 INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  daemon_no              INTEGER NOT NULL REFERENCES daemons (daemon_no),
  role                   INTEGER NOT NULL CHECK (role IN (1, 2)),
  revision               INTEGER NOT NULL DEFAULT 0,
  sequence               INTEGER NOT NULL DEFAULT 0,
  confirmed_revision     INTEGER NOT NULL DEFAULT 0,
  confirmed_sequence     INTEGER NOT NULL DEFAULT 0,
  state                  INTEGER NOT NULL DEFAULT 0,
  committed              INTEGER NOT NULL DEFAULT 0 CHECK (committed IN (0, 1)),
  commit_evidence_sha256 TEXT    NOT NULL DEFAULT '',
  assigned               INTEGER NOT NULL DEFAULT 0 CHECK (assigned IN (0, 1)),
  wound_down             INTEGER NOT NULL DEFAULT 0 CHECK (wound_down IN (0, 1)),
  closed                 INTEGER NOT NULL DEFAULT 0 CHECK (closed IN (0, 1)),
  absent                 INTEGER NOT NULL DEFAULT 0 CHECK (absent IN (0, 1)),
  expecting              INTEGER NOT NULL DEFAULT 0 CHECK (expecting IN (0, 1)),
  resuming               INTEGER NOT NULL DEFAULT 0 CHECK (resuming IN (0, 1)),
  decided_generation     INTEGER NOT NULL DEFAULT 0,
  reported               BLOB,
  reported_at            INTEGER,
  state_epoch            BLOB,
  PRIMARY KEY (job_no, daemon_no, role)
) STRICT, WITHOUT ROWID;
CREATE INDEX archive_participants_by_daemon ON archive_participants (daemon_no, job_no);
CREATE TABLE daemon_commands (
  command_no        INTEGER PRIMARY KEY AUTOINCREMENT,
  id                BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  daemon_no         INTEGER NOT NULL REFERENCES daemons (daemon_no),
  job_no            INTEGER REFERENCES archive_jobs (job_no),
  kind              INTEGER NOT NULL,
  step              INTEGER NOT NULL DEFAULT 0,
  step_attempt      INTEGER NOT NULL DEFAULT 0,
  payload           BLOB    NOT NULL,
  payload_sha256    TEXT    NOT NULL,
  expected_revision INTEGER NOT NULL DEFAULT 0,
  expected_sequence INTEGER NOT NULL DEFAULT 0,
  attempts          INTEGER NOT NULL DEFAULT 0,
  allowance         INTEGER NOT NULL,
  state             TEXT    NOT NULL CHECK (state IN
                      ('pending', 'sent', 'parked', 'accepted', 'rejected', 'conflict', 'withdrawn', 'superseded', 'closed')),
  ack               BLOB,
  lease             INTEGER NOT NULL DEFAULT 1,
  issued_at         INTEGER NOT NULL,
  first_sent_at     INTEGER,
  last_sent_at      INTEGER,
  acked_at          INTEGER,
  closed_at         INTEGER
) STRICT;
CREATE UNIQUE INDEX daemon_commands_step ON daemon_commands (job_no, step, step_attempt) WHERE step_attempt > 0;
CREATE INDEX daemon_commands_open ON daemon_commands (daemon_no, command_no) WHERE state IN ('pending', 'sent', 'parked');
CREATE INDEX daemon_commands_by_job ON daemon_commands (job_no, command_no) WHERE job_no IS NOT NULL;
CREATE TABLE daemon_deliveries (
  delivery_no INTEGER PRIMARY KEY AUTOINCREMENT,
  command_no  INTEGER NOT NULL REFERENCES daemon_commands (command_no) ON DELETE CASCADE,
  attempt     INTEGER NOT NULL CHECK (attempt >= 1),
  generation  INTEGER NOT NULL,
  claimed_at  INTEGER NOT NULL,
  sent_at     INTEGER,
  acked_at    INTEGER,
  outcome     TEXT    NOT NULL CHECK (outcome IN ('in_flight', 'send_failed', 'acked', 'superseded')),
  reason      TEXT    NOT NULL DEFAULT '',
  UNIQUE (command_no, attempt)
) STRICT;
CREATE TABLE archive_events (
  job_no      INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  sequence    INTEGER NOT NULL CHECK (sequence >= 1),
  event_id    BLOB    NOT NULL CHECK (length(event_id) = 16),
  daemon_no   INTEGER NOT NULL REFERENCES daemons (daemon_no),
  command_no  INTEGER NOT NULL REFERENCES daemon_commands (command_no),
  kind        INTEGER NOT NULL,
  message     BLOB    NOT NULL,
  received_at INTEGER NOT NULL,
  PRIMARY KEY (job_no, sequence)
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX archive_events_id ON archive_events (event_id);
CREATE TABLE archive_events_aside (
  aside_no   INTEGER PRIMARY KEY AUTOINCREMENT,
  job_no     INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  daemon_no  INTEGER NOT NULL REFERENCES daemons (daemon_no),
  generation INTEGER NOT NULL,
  sequence   INTEGER NOT NULL,
  message    BLOB    NOT NULL,
  UNIQUE (job_no, daemon_no, sequence)
) STRICT;
CREATE TABLE archive_evidence (
  job_no     INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  step       INTEGER NOT NULL,
  command_no INTEGER NOT NULL REFERENCES daemon_commands (command_no),
  sha256     TEXT    NOT NULL,
  evidence   BLOB    NOT NULL,
  stored_at  INTEGER NOT NULL,
  PRIMARY KEY (job_no, step)
) STRICT, WITHOUT ROWID;
CREATE TABLE archive_reservations (
  reservation_no INTEGER PRIMARY KEY AUTOINCREMENT,
  job_no         INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  daemon_no      INTEGER NOT NULL REFERENCES daemons (daemon_no),
  kind           TEXT    NOT NULL CHECK (kind IN ('infohash_v1', 'infohash_v2', 'tree', 'resource', 'destination')),
  name           TEXT    NOT NULL,
  released_at    INTEGER
) STRICT;
CREATE UNIQUE INDEX archive_reservations_active ON archive_reservations (daemon_no, kind, name) WHERE released_at IS NULL;
CREATE INDEX archive_reservations_by_job ON archive_reservations (job_no);
CREATE TABLE archive_timeline (
  entry_no   INTEGER PRIMARY KEY AUTOINCREMENT,
  job_no     INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  daemon_no  INTEGER REFERENCES daemons (daemon_no),
  command_no INTEGER REFERENCES daemon_commands (command_no),
  at         INTEGER NOT NULL,
  event      TEXT    NOT NULL,
  state      INTEGER NOT NULL,
  detail     TEXT    NOT NULL
) STRICT;
CREATE INDEX archive_timeline_by_job ON archive_timeline (job_no, entry_no);
CREATE TABLE inventory_requests (
  request_no  INTEGER PRIMARY KEY AUTOINCREMENT,
  id          BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  daemon_no   INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  scope       INTEGER NOT NULL,
  purpose     INTEGER NOT NULL,
  query       BLOB    NOT NULL,
  single      INTEGER NOT NULL CHECK (single IN (0, 1)),
  state       TEXT    NOT NULL CHECK (state IN ('open', 'complete', 'failed')),
  faults      INTEGER NOT NULL DEFAULT 0,
  restarts    INTEGER NOT NULL DEFAULT 0,
  first_query INTEGER NOT NULL DEFAULT 0,
  state_epoch BLOB,
  revision    INTEGER,
  entries     INTEGER NOT NULL DEFAULT 0,
  next_page   TEXT    NOT NULL DEFAULT '',
  error       BLOB,
  created_at  INTEGER NOT NULL,
  finished_at INTEGER
) STRICT;
CREATE INDEX inventory_requests_open ON inventory_requests (daemon_no) WHERE state = 'open';
CREATE TABLE inventory_queries (
  query_no         INTEGER PRIMARY KEY AUTOINCREMENT,
  id               BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  request_no       INTEGER NOT NULL REFERENCES inventory_requests (request_no) ON DELETE CASCADE,
  daemon_no        INTEGER NOT NULL,
  command_no       INTEGER NOT NULL,
  page             INTEGER NOT NULL,
  state            TEXT    NOT NULL CHECK (state IN ('open', 'complete', 'failed')),
  generation       INTEGER NOT NULL DEFAULT 0,
  snapshot_id      BLOB,
  revision         INTEGER NOT NULL DEFAULT 0,
  chunks           INTEGER NOT NULL DEFAULT 0,
  entries          INTEGER NOT NULL DEFAULT 0,
  last_index       INTEGER NOT NULL DEFAULT -1,
  content_revision TEXT    NOT NULL DEFAULT '',
  after_index      INTEGER NOT NULL DEFAULT -1,
  after_revision   TEXT    NOT NULL DEFAULT '',
  created_at       INTEGER NOT NULL,
  finished_at      INTEGER
) STRICT;
CREATE INDEX inventory_queries_by_request ON inventory_queries (request_no);
CREATE INDEX inventory_queries_by_command ON inventory_queries (command_no);
CREATE INDEX inventory_queries_open ON inventory_queries (daemon_no) WHERE state = 'open';
CREATE TABLE inventory_staging (
  request_no  INTEGER NOT NULL REFERENCES inventory_requests (request_no) ON DELETE CASCADE,
  query_no    INTEGER NOT NULL,
  chunk_index INTEGER NOT NULL,
  daemon_no   INTEGER NOT NULL,
  generation  INTEGER NOT NULL,
  snapshot_id BLOB    NOT NULL,
  entries     INTEGER NOT NULL,
  last_index  INTEGER NOT NULL,
  chunk       BLOB    NOT NULL,
  PRIMARY KEY (request_no, query_no, chunk_index)
) STRICT;
CREATE TABLE daemon_views (
  daemon_no    INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  scope        INTEGER NOT NULL,
  state_epoch  BLOB    NOT NULL,
  revision     INTEGER NOT NULL,
  request_no   INTEGER NOT NULL,
  entries      INTEGER NOT NULL,
  committed_at INTEGER NOT NULL,
  PRIMARY KEY (daemon_no, scope)
) STRICT, WITHOUT ROWID;
CREATE TABLE daemon_resources (
  resource_no  INTEGER PRIMARY KEY AUTOINCREMENT,
  daemon_no    INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  resource_id  TEXT    NOT NULL,
  name         TEXT    NOT NULL,
  infohash_v1  TEXT    NOT NULL DEFAULT '',
  infohash_v2  TEXT    NOT NULL DEFAULT '',
  tree         TEXT    NOT NULL DEFAULT '',
  summary      BLOB    NOT NULL,
  revision     INTEGER NOT NULL,
  first_query  INTEGER NOT NULL,
  absent       INTEGER NOT NULL DEFAULT 0 CHECK (absent IN (0, 1)),
  seen_at      INTEGER NOT NULL,
  UNIQUE (daemon_no, resource_id)
) STRICT;
CREATE TABLE content_trees (
  tree_no          INTEGER PRIMARY KEY AUTOINCREMENT,
  daemon_no        INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  resource_id      TEXT    NOT NULL,
  content_revision TEXT    NOT NULL,
  header           BLOB    NOT NULL,
  files            INTEGER NOT NULL,
  state_epoch      BLOB    NOT NULL,
  revision         INTEGER NOT NULL,
  request_no       INTEGER NOT NULL REFERENCES inventory_requests (request_no),
  fetched_at       INTEGER NOT NULL,
  UNIQUE (daemon_no, resource_id)
) STRICT;
CREATE INDEX content_trees_by_request ON content_trees (request_no);
CREATE TABLE daemon_storage (
  daemon_no   INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  root_id     TEXT    NOT NULL,
  entry       BLOB    NOT NULL,
  seen_at     INTEGER NOT NULL,
  PRIMARY KEY (daemon_no, root_id)
) STRICT, WITHOUT ROWID;
CREATE TABLE schedules (
  schedule_no     INTEGER PRIMARY KEY AUTOINCREMENT,
  id              BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no      INTEGER NOT NULL REFERENCES projects (project_no),
  engine          TEXT    NOT NULL CHECK (length(engine) BETWEEN 1 AND 40),
  scheduler       TEXT    NOT NULL CHECK (length(scheduler) BETWEEN 1 AND 40),
  name            TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 200),
  task_name       TEXT    NOT NULL CHECK (length(task_name) BETWEEN 1 AND 500),
  kind            TEXT    NOT NULL CHECK (kind IN ('cron', 'interval', 'solar', 'clocked')),
  expression      TEXT    NOT NULL CHECK (length(expression) BETWEEN 1 AND 1024),
  timezone        TEXT    NOT NULL CHECK (length(timezone) BETWEEN 1 AND 64),
  queue           TEXT    CHECK (length(queue) BETWEEN 1 AND 200),
  priority        TEXT    NOT NULL CHECK (priority IN ('critical', 'high', 'normal', 'low')),
  args            TEXT    NOT NULL,
  kwargs          TEXT    NOT NULL,
  is_enabled      INTEGER NOT NULL CHECK (is_enabled IN (0, 1)),
  catch_up        TEXT    NOT NULL CHECK (catch_up IN ('skip', 'fire_one_missed', 'fire_all_missed')),
  external_id     TEXT    CHECK (length(external_id) <= 200),
  source          TEXT    NOT NULL CHECK (length(source) <= 64),
  source_hash     TEXT    CHECK (length(source_hash) <= 128),
  anchor_at       INTEGER NOT NULL,
  decided_at      INTEGER NOT NULL,
  next_run_at     INTEGER,
  last_run_at     INTEGER,
  total_runs      INTEGER NOT NULL DEFAULT 0,
  consecutive_failures INTEGER NOT NULL DEFAULT 0,
  disabled_reason TEXT,
  created_at      INTEGER NOT NULL,
  updated_at      INTEGER NOT NULL,
  deleted_at      INTEGER,
  CHECK (is_enabled = 1 OR next_run_at IS NULL),
  CHECK (is_enabled = 0 OR deleted_at IS NULL)
) STRICT;
CREATE UNIQUE INDEX schedules_name ON schedules (project_no, scheduler, name) WHERE deleted_at IS NULL;
CREATE INDEX schedules_deleted ON schedules (deleted_at) WHERE deleted_at IS NOT NULL;
CREATE INDEX schedules_due ON schedules (next_run_at) WHERE next_run_at IS NOT NULL;
CREATE INDEX schedules_by_name ON schedules (project_no, name, id) WHERE deleted_at IS NULL;
CREATE TABLE schedule_misfires (
  misfire_no  INTEGER PRIMARY KEY AUTOINCREMENT,
  schedule_no INTEGER NOT NULL REFERENCES schedules (schedule_no) ON DELETE CASCADE,
  at          INTEGER NOT NULL,
  first_slot  INTEGER NOT NULL,
  last_slot   INTEGER NOT NULL,
  slots       INTEGER NOT NULL CHECK (slots >= 1),
  reason      TEXT    NOT NULL CHECK (reason IN ('catch_up_skip', 'catch_up_one', 'catch_up_cap'))
) STRICT;
CREATE INDEX schedule_misfires_of_schedule ON schedule_misfires (schedule_no, misfire_no);
CREATE INDEX schedule_misfires_by_time ON schedule_misfires (at);
CREATE TABLE fires (
  fire_no       INTEGER PRIMARY KEY AUTOINCREMENT,
  id            BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  fire_id       BLOB    NOT NULL UNIQUE CHECK (length(fire_id) = 16),
  schedule_no   INTEGER NOT NULL REFERENCES schedules (schedule_no) ON DELETE CASCADE,
  project_no    INTEGER NOT NULL REFERENCES projects (project_no),
  origin        TEXT    NOT NULL CHECK (origin IN ('slot', 'catch_up', 'trigger')),
  slot_at       INTEGER,
  command_id    BLOB    CHECK (length(command_id) = 16),
  command_no    INTEGER,
  status        TEXT    NOT NULL CHECK (status IN
                  ('pending', 'accepted', 'buffered', 'delivered', 'failed', 'acked_success', 'acked_failed', 'buffer_expired')),
  scheduled_for INTEGER NOT NULL,
  fired_at      INTEGER NOT NULL,
  acked_at      INTEGER,
  latency_ms    INTEGER,
  finished_at   INTEGER,
  error_code    TEXT    CHECK (length(error_code) <= 64),
  error_message TEXT    CHECK (length(error_message) <= 2000),
  CHECK ((origin = 'trigger') = (slot_at IS NULL))
) STRICT;
CREATE UNIQUE INDEX fires_slot ON fires (schedule_no, slot_at) WHERE slot_at IS NOT NULL;
CREATE INDEX fires_of_schedule ON fires (schedule_no, fired_at);
CREATE INDEX fires_of_schedule_by_status ON fires (schedule_no, status, fired_at);
CREATE INDEX fires_by_time ON fires (project_no, fired_at);
CREATE INDEX fires_by_status ON fires (project_no, status, fired_at);
CREATE INDEX fires_of_command ON fires (command_no) WHERE command_no IS NOT NULL;
CREATE TABLE pending_fires (
  pending_fire_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id              BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  fire_no         INTEGER NOT NULL UNIQUE REFERENCES fires (fire_no) ON DELETE CASCADE,
  schedule_no     INTEGER NOT NULL REFERENCES schedules (schedule_no) ON DELETE CASCADE,
  project_no      INTEGER NOT NULL REFERENCES projects (project_no),
  engine          TEXT    NOT NULL,
  payload         TEXT    NOT NULL,
  scheduled_for   INTEGER NOT NULL,
  enqueued_at     INTEGER NOT NULL,
  expires_at      INTEGER NOT NULL
) STRICT;
CREATE INDEX pending_fires_replay ON pending_fires (project_no, engine, scheduled_for);
CREATE INDEX pending_fires_expiry ON pending_fires (expires_at);
CREATE INDEX pending_fires_of_schedule ON pending_fires (schedule_no, engine, scheduled_for);
CREATE TABLE declared_engines (
  agent_no    INTEGER NOT NULL REFERENCES agents (agent_no),
  engine      TEXT    NOT NULL CHECK (length(engine) BETWEEN 1 AND 40),
  declared_by TEXT,
  declared_at INTEGER NOT NULL,
  PRIMARY KEY (agent_no, engine)
) STRICT;
CREATE TABLE bulk_retries (
  bulk_retry_no INTEGER PRIMARY KEY AUTOINCREMENT,
  command_no    INTEGER UNIQUE REFERENCES commands (command_no) ON DELETE CASCADE,
  project_no    INTEGER NOT NULL REFERENCES projects (project_no),
  agent_no      INTEGER REFERENCES agents (agent_no),
  engine        TEXT    NOT NULL,
  filter        TEXT    NOT NULL,
  request       BLOB    NOT NULL CHECK (length(request) = 32),
  total         INTEGER NOT NULL,
  completed     INTEGER NOT NULL DEFAULT 0,
  failed        INTEGER NOT NULL DEFAULT 0,
  timed_out     INTEGER NOT NULL DEFAULT 0,
  refused       INTEGER NOT NULL DEFAULT 0,
  cancelled     INTEGER NOT NULL DEFAULT 0,
  is_open       INTEGER NOT NULL CHECK (is_open IN (0, 1)),
  wait_reason   TEXT,
  created_at    INTEGER NOT NULL,
  ended_at      INTEGER,
  CHECK (CASE WHEN command_no IS NULL THEN is_open = 0 AND ended_at IS NULL ELSE is_open = (ended_at IS NULL) END)
) STRICT;
CREATE INDEX bulk_retries_open ON bulk_retries (bulk_retry_no) WHERE is_open = 1;
CREATE INDEX bulk_retries_staged ON bulk_retries (bulk_retry_no) WHERE command_no IS NULL;
CREATE INDEX bulk_retries_by_project ON bulk_retries (project_no, bulk_retry_no);
CREATE TABLE bulk_retry_tasks (
  bulk_retry_no INTEGER NOT NULL REFERENCES bulk_retries (bulk_retry_no) ON DELETE CASCADE,
  position      INTEGER NOT NULL CHECK (position >= 1),
  task_id       TEXT    NOT NULL,
  task_name     TEXT    NOT NULL,
  finished_at   INTEGER,
  command_no    INTEGER UNIQUE,
  status        TEXT    NOT NULL CHECK (status IN ('waiting', 'issued', 'completed', 'failed', 'timeout', 'refused', 'cancelled')),
  is_late       INTEGER NOT NULL DEFAULT 0 CHECK (is_late IN (0, 1)),
  error         TEXT    CHECK (length(error) <= 1024),
  PRIMARY KEY (bulk_retry_no, position)
) STRICT;
CREATE INDEX bulk_retry_tasks_open ON bulk_retry_tasks (bulk_retry_no, status, position) WHERE status IN ('waiting', 'issued');
CREATE INDEX bulk_retry_tasks_of_task ON bulk_retry_tasks (task_id, finished_at) WHERE status IN ('waiting', 'issued', 'completed') OR is_late = 1;
CREATE TABLE failure_groups (
  failure_group_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id               BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no       INTEGER NOT NULL REFERENCES projects (project_no),
  fingerprint      TEXT    NOT NULL CHECK (length(fingerprint) = 64),
  engine           TEXT    NOT NULL,
  task_name        TEXT    NOT NULL,
  exception_class  TEXT    NOT NULL,
  frames           TEXT    NOT NULL,
  state            TEXT    NOT NULL CHECK (state IN ('open', 'resolved', 'ignored')),
  state_by         TEXT,
  state_at         INTEGER NOT NULL,
  reopened         INTEGER NOT NULL DEFAULT 0,
  failures         INTEGER NOT NULL,
  first_seen_at    INTEGER NOT NULL,
  last_seen_at     INTEGER NOT NULL,
  sample_task_id   TEXT    NOT NULL,
  sample_exception TEXT    NOT NULL,
  sample_traceback TEXT,
  UNIQUE (project_no, fingerprint)
) STRICT;
CREATE INDEX failure_groups_recent ON failure_groups (project_no, last_seen_at, id);
CREATE TABLE failures (
  failure_group_no INTEGER NOT NULL REFERENCES failure_groups (failure_group_no) ON DELETE CASCADE,
  occurred_at      INTEGER NOT NULL,
  event_no         INTEGER NOT NULL,
  PRIMARY KEY (failure_group_no, occurred_at, event_no)
) STRICT, WITHOUT ROWID;
CREATE TABLE notification_channels (
  channel_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id         BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no INTEGER NOT NULL REFERENCES projects (project_no),
  name       TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 100),
  kind       TEXT    NOT NULL CHECK (kind IN ('webhook', 'email', 'service')),
  target     TEXT    NOT NULL,
  sealed     BLOB    NOT NULL,
  is_enabled INTEGER NOT NULL CHECK (is_enabled IN (0, 1)),
  failures   INTEGER NOT NULL DEFAULT 0,
  retry_at   INTEGER,
  created_at INTEGER NOT NULL,
  updated_at INTEGER NOT NULL,
  UNIQUE (project_no, name),
  CHECK ((failures > 0) = (retry_at IS NOT NULL))
) STRICT;
CREATE TABLE notification_rules (
  rule_no      INTEGER PRIMARY KEY AUTOINCREMENT,
  id           BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no   INTEGER NOT NULL REFERENCES projects (project_no),
  name         TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 100),
  trigger      TEXT    NOT NULL CHECK (trigger IN ('task_failed', 'agent_offline', 'fire_buffered', 'fire_expired',
                 'command_timeout', 'circuit_breaker', 'system_trouble')),
  pattern      TEXT,
  group_seconds INTEGER NOT NULL CHECK (group_seconds BETWEEN 10 AND 86400),
  is_enabled   INTEGER NOT NULL CHECK (is_enabled IN (0, 1)),
  created_at   INTEGER NOT NULL,
  updated_at   INTEGER NOT NULL,
  UNIQUE (project_no, name)
) STRICT;
CREATE TABLE notification_rule_channels (
  rule_no    INTEGER NOT NULL REFERENCES notification_rules (rule_no) ON DELETE CASCADE,
  channel_no INTEGER NOT NULL REFERENCES notification_channels (channel_no) ON DELETE CASCADE,
  PRIMARY KEY (rule_no, channel_no)
) STRICT;
CREATE TABLE notification_groups (
  rule_no    INTEGER NOT NULL REFERENCES notification_rules (rule_no) ON DELETE CASCADE,
  group_key  TEXT    NOT NULL CHECK (length(group_key) <= 200),
  collected  INTEGER NOT NULL,
  is_told    INTEGER NOT NULL CHECK (is_told IN (0, 1)),
  first_at   INTEGER NOT NULL,
  last_at    INTEGER NOT NULL,
  sample     TEXT    NOT NULL,
  due_at     INTEGER NOT NULL,
  PRIMARY KEY (rule_no, group_key)
) STRICT;
CREATE INDEX notification_groups_due ON notification_groups (due_at);
CREATE TABLE notifications (
  notification_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id              BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no      INTEGER NOT NULL REFERENCES projects (project_no),
  rule_no         INTEGER REFERENCES notification_rules (rule_no) ON DELETE SET NULL,
  channel_no      INTEGER NOT NULL REFERENCES notification_channels (channel_no) ON DELETE CASCADE,
  trigger         TEXT    NOT NULL,
  subject         TEXT    NOT NULL,
  body            TEXT    NOT NULL,
  collected       INTEGER NOT NULL CHECK (collected >= 1),
  state           TEXT    NOT NULL CHECK (state IN ('pending', 'delivered', 'dead')),
  attempts        INTEGER NOT NULL DEFAULT 0,
  next_attempt_at INTEGER,
  expires_at      INTEGER NOT NULL,
  last_error      TEXT    CHECK (length(last_error) <= 500),
  created_at      INTEGER NOT NULL,
  ended_at        INTEGER,
  CHECK ((state = 'pending') = (next_attempt_at IS NOT NULL)),
  CHECK ((state = 'pending') = (ended_at IS NULL))
) STRICT;
CREATE INDEX notifications_due ON notifications (channel_no, next_attempt_at) WHERE state = 'pending';
CREATE INDEX notifications_by_project ON notifications (project_no, created_at, id);
CREATE INDEX notifications_ended ON notifications (ended_at) WHERE ended_at IS NOT NULL;
