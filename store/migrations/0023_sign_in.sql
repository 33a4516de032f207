-- Browsers and gateway clients that are signed in.
CREATE TABLE sign_in_sessions (
  id           BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  kind         TEXT    NOT NULL CHECK (kind IN ('person', 'api_key', 'local')),
  token_hash   BLOB    UNIQUE CHECK (length(token_hash) = 32), -- SHA-256 of the cookie; NULL: the gateway's, which is signed
  person_no    INTEGER REFERENCES people (person_no),
  since        INTEGER,                     -- the person's sessions_after at the start; void once that differs
  api_key_no   INTEGER REFERENCES api_keys (api_key_no),
  source_ip    TEXT    NOT NULL,
  user_agent   TEXT    NOT NULL,
  created_at   INTEGER NOT NULL,
  last_seen_at INTEGER NOT NULL,
  expires_at   INTEGER NOT NULL,
  CHECK ((kind = 'person') = (person_no IS NOT NULL)),
  CHECK ((kind = 'api_key') = (api_key_no IS NOT NULL))
) STRICT;

-- Codes that work once. Using one deletes its row.
CREATE TABLE sign_in_links (
  id           BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  purpose      TEXT    NOT NULL CHECK (purpose IN ('local', 'password', 'invitation', 'second_step')),
  code_hash    BLOB    NOT NULL UNIQUE CHECK (length(code_hash) = 32),
  email        TEXT    NOT NULL,
  since        INTEGER,                     -- as of a session; an invitation ignores it
  drops_factor INTEGER NOT NULL CHECK (drops_factor IN (0, 1)),
  role         TEXT    NOT NULL CHECK (role IN ('', 'viewer', 'operator', 'admin', 'auditor')),
  project_no   INTEGER REFERENCES projects (project_no), -- of the role; NULL: every project
  made_by      TEXT    NOT NULL,            -- the principal on whose rights the link depends
  created_at   INTEGER NOT NULL,
  expires_at   INTEGER NOT NULL
) STRICT;

CREATE TABLE second_factors (
  person_no INTEGER PRIMARY KEY REFERENCES people (person_no),
  sealed    BLOB    NOT NULL,               -- the seed of the one-time codes, encrypted under the master secret
  last_step INTEGER NOT NULL,               -- time step of the last code that was accepted
  failures  INTEGER NOT NULL,               -- wrong codes since then
  failed_at INTEGER
) STRICT;

CREATE TABLE recovery_codes (
  person_no INTEGER NOT NULL REFERENCES second_factors (person_no) ON DELETE CASCADE,
  code_hash BLOB    NOT NULL CHECK (length(code_hash) = 32),
  PRIMARY KEY (person_no, code_hash)
) STRICT, WITHOUT ROWID;

ALTER TABLE notification_channels ADD COLUMN settings_by TEXT NOT NULL DEFAULT '';
UPDATE notification_channels SET settings_by = coalesce((
  SELECT a.user_id FROM audit_log a
  WHERE a.project_no = notification_channels.project_no AND a.target_type = 'notification_channel'
    AND unhex(a.target_id, '-') = notification_channels.id
    AND (a.action = 'notification.channel.created' OR a.action = 'notification.channel.updated'
      AND 'settings' IN (SELECT value FROM json_each(a.metadata, '$.fields')))
  ORDER BY a.audit_no DESC LIMIT 1), '')
WHERE kind = 'email';
