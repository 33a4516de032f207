-- A channel can belong to a user instead of a project. SQLite drops a NOT NULL only with its table, so both tables are rebuilt,
-- with their rows and their counters.
CREATE TABLE notification_channels_kept AS SELECT * FROM notification_channels;
UPDATE sqlite_sequence SET name = 'notification_channels_kept' WHERE name = 'notification_channels';
DROP TABLE notification_channels;
CREATE TABLE notification_channels (
  channel_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id         BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no INTEGER REFERENCES projects (project_no),
  name       TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 100),
  kind       TEXT    NOT NULL,              -- one of the kinds that the program lists
  target     TEXT    NOT NULL,              -- what may be shown: host of a webhook, addresses of an e-mail, name of a service
  sealed     BLOB    NOT NULL,              -- the settings with their secrets, encrypted under the master secret
  is_enabled INTEGER NOT NULL CHECK (is_enabled IN (0, 1)),
  failures   INTEGER NOT NULL DEFAULT 0,    -- attempts that failed since one succeeded
  retry_at   INTEGER,                       -- nothing is sent before it; set exactly while there are failures
  created_at INTEGER NOT NULL,
  updated_at INTEGER NOT NULL,
  settings_by TEXT   NOT NULL DEFAULT '',   -- the principal that gave the settings; '': not known
  person_no  INTEGER REFERENCES people (person_no), -- the user whose mentions it gets
  UNIQUE (project_no, name),
  CHECK ((project_no IS NULL) <> (person_no IS NULL)),
  CHECK ((failures > 0) = (retry_at IS NOT NULL))
) STRICT;
CREATE UNIQUE INDEX notification_channels_by_person ON notification_channels (person_no) WHERE person_no IS NOT NULL;
UPDATE sqlite_sequence SET name = 'notification_channels' WHERE name = 'notification_channels_kept';
INSERT INTO notification_channels SELECT *, NULL FROM notification_channels_kept;
DROP TABLE notification_channels_kept;

CREATE TABLE notifications_kept AS SELECT * FROM notifications;
UPDATE sqlite_sequence SET name = 'notifications_kept' WHERE name = 'notifications';
DROP TABLE notifications;
CREATE TABLE notifications (
  notification_no INTEGER PRIMARY KEY AUTOINCREMENT,
  id              BLOB    NOT NULL UNIQUE CHECK (length(id) = 16), -- stays the same over retries: what a receiver de-duplicates by
  project_no      INTEGER REFERENCES projects (project_no), -- NULL: to a user's channel
  rule_no         INTEGER REFERENCES notification_rules (rule_no) ON DELETE SET NULL, -- NULL: a test, or the rule is gone
  channel_no      INTEGER NOT NULL REFERENCES notification_channels (channel_no) ON DELETE CASCADE,
  trigger         TEXT    NOT NULL,
  subject         TEXT    NOT NULL,
  body            TEXT    NOT NULL,         -- JSON object: what webhooks carry
  collected       INTEGER NOT NULL CHECK (collected >= 1),
  state           TEXT    NOT NULL CHECK (state IN ('pending', 'delivered', 'dead')),
  attempts        INTEGER NOT NULL DEFAULT 0,
  next_attempt_at INTEGER,                  -- set exactly while it is pending
  expires_at      INTEGER NOT NULL,         -- an attempt that fails from here on is the last
  last_error      TEXT    CHECK (length(last_error) <= 500),
  created_at      INTEGER NOT NULL,
  ended_at        INTEGER,
  reached         TEXT    NOT NULL DEFAULT '', -- digests of the recipients that have it while others do not, separated by spaces
  CHECK ((state = 'pending') = (next_attempt_at IS NOT NULL)),
  CHECK ((state = 'pending') = (ended_at IS NULL))
) STRICT;
UPDATE sqlite_sequence SET name = 'notifications' WHERE name = 'notifications_kept';
INSERT INTO notifications SELECT * FROM notifications_kept;
DROP TABLE notifications_kept;

CREATE INDEX notifications_due ON notifications (channel_no, next_attempt_at) WHERE state = 'pending';
CREATE INDEX notifications_by_project ON notifications (project_no, created_at, id);
CREATE INDEX notifications_by_channel ON notifications (channel_no, created_at, id);
CREATE INDEX notifications_ended ON notifications (ended_at) WHERE ended_at IS NOT NULL;
CREATE INDEX notifications_dead ON notifications (channel_no, ended_at) WHERE state = 'dead';
