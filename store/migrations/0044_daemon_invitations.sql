CREATE TABLE daemon_invitations (
  id         BLOB    PRIMARY KEY NOT NULL CHECK (length(id) = 16),
  code_hash  BLOB    NOT NULL UNIQUE CHECK (length(code_hash) = 32),
  name       TEXT    NOT NULL,
  made_by    TEXT    NOT NULL,
  expires_at INTEGER NOT NULL,
  daemon_id  BLOB    CHECK (length(daemon_id) = 16)
) STRICT;
