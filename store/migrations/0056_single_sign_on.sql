-- Who a user is at an OpenID Connect provider, or at an authenticating proxy.
CREATE TABLE sso_identities (
  identity_no  INTEGER PRIMARY KEY AUTOINCREMENT,
  person_no    INTEGER NOT NULL REFERENCES people (person_no),
  issuer       TEXT    NOT NULL,            -- the provider's URL, or 'proxy'
  subject      TEXT,                        -- NULL: reserved for whoever first signs in with the user's verified address
  by_allowlist INTEGER NOT NULL CHECK (by_allowlist IN (0, 1)), -- admitted for a domain or group, not linked by somebody
  UNIQUE (issuer, subject),
  UNIQUE (person_no, issuer)
) STRICT;

ALTER TABLE sign_in_sessions ADD COLUMN identity_no INTEGER REFERENCES sso_identities (identity_no) ON DELETE CASCADE;
ALTER TABLE sign_in_sessions ADD COLUMN confirmed_at INTEGER;
ALTER TABLE sign_in_links ADD COLUMN identity_no INTEGER REFERENCES sso_identities (identity_no) ON DELETE CASCADE;
ALTER TABLE memberships ADD COLUMN source TEXT NOT NULL DEFAULT '';
