-- One account at a chat service.
CREATE TABLE bridges (
  bridge_no     INTEGER PRIMARY KEY AUTOINCREMENT,
  id            BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  name          TEXT    NOT NULL UNIQUE,
  kind          TEXT    NOT NULL,
  url           TEXT    NOT NULL,
  account_id    TEXT    NOT NULL,
  account_name  TEXT    NOT NULL,
  sealed        BLOB    NOT NULL,           -- tokens, encrypted under the master secret
  is_enabled    INTEGER NOT NULL DEFAULT 1 CHECK (is_enabled IN (0, 1)),
  revision      INTEGER NOT NULL DEFAULT 1, -- grows with each change that needs a new connection
  error         TEXT    NOT NULL DEFAULT '',
  failing_since INTEGER,
  created_at    INTEGER NOT NULL
) STRICT;

CREATE TABLE bridge_pairs (
  pair_no       INTEGER PRIMARY KEY AUTOINCREMENT,
  bridge_no     INTEGER NOT NULL REFERENCES bridges (bridge_no) ON DELETE CASCADE,
  room_no       INTEGER NOT NULL UNIQUE REFERENCES rooms (room_no),
  channel_id    TEXT    NOT NULL,
  channel_name  TEXT    NOT NULL,
  is_private    INTEGER NOT NULL CHECK (is_private IN (0, 1)),
  members       INTEGER NOT NULL,
  cursor        TEXT    NOT NULL,
  replayed      INTEGER,                    -- messages of history fetched so far; NULL: what arrives is new
  doubt_since   INTEGER,                    -- another copy of this database may have sent messages from then on
  doubt_until   INTEGER,                    -- until then, the server may post one of them again
  archive_noted INTEGER,                    -- the room's archived_at of which the channel was notified
  is_broken     INTEGER NOT NULL DEFAULT 0 CHECK (is_broken IN (0, 1)),
  error         TEXT    NOT NULL DEFAULT '',
  failing_since INTEGER,
  created_at    INTEGER NOT NULL,
  UNIQUE (bridge_no, channel_id)
) STRICT;

-- People at the service. As a guest, one has minus its account_no where a user has a person_no.
CREATE TABLE bridge_accounts (
  account_no  INTEGER PRIMARY KEY AUTOINCREMENT,
  id          BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  bridge_no   INTEGER NOT NULL REFERENCES bridges (bridge_no) ON DELETE CASCADE,
  external_id TEXT    NOT NULL,
  name        TEXT    NOT NULL,
  guest_name  TEXT    NOT NULL,
  person_no   INTEGER REFERENCES people (person_no), -- the linked user
  linked_at   INTEGER,
  UNIQUE (bridge_no, external_id)
) STRICT;

-- Accounts that have posted in a room as guests.
CREATE TABLE bridge_guests (
  room_no    INTEGER NOT NULL REFERENCES bridge_pairs (room_no) ON DELETE CASCADE,
  account_no INTEGER NOT NULL REFERENCES bridge_accounts (account_no) ON DELETE CASCADE,
  is_advised INTEGER NOT NULL DEFAULT 0 CHECK (is_advised IN (0, 1)), -- of why agents do not respond
  PRIMARY KEY (room_no, account_no)
) STRICT, WITHOUT ROWID;

CREATE TABLE bridge_link_codes (
  bridge_no  INTEGER NOT NULL REFERENCES bridges (bridge_no) ON DELETE CASCADE,
  person_no  INTEGER NOT NULL REFERENCES people (person_no),
  code_hash  TEXT    NOT NULL,
  account_no INTEGER UNIQUE REFERENCES bridge_accounts (account_no) ON DELETE CASCADE, -- that sent it
  expires_at INTEGER NOT NULL,
  PRIMARY KEY (bridge_no, person_no)
) STRICT, WITHOUT ROWID;

-- Agents that a bridge's guests may address.
CREATE TABLE bridge_agents (
  room_agent_no INTEGER NOT NULL REFERENCES room_agents (room_agent_no) ON DELETE CASCADE,
  bridge_no     INTEGER NOT NULL REFERENCES bridges (bridge_no) ON DELETE CASCADE,
  PRIMARY KEY (room_agent_no, bridge_no)
) STRICT, WITHOUT ROWID;

-- Which outside message is which item. It outlives a pair, so that threads go on if the two are paired again.
CREATE TABLE bridge_messages (
  bridge_no   INTEGER NOT NULL REFERENCES bridges (bridge_no) ON DELETE CASCADE,
  channel_id  TEXT    NOT NULL,
  external_id TEXT    NOT NULL,
  root_id     TEXT    NOT NULL,             -- of its thread in the channel
  item_no     INTEGER REFERENCES room_items (item_no) ON DELETE CASCADE, -- NULL: handled, and not relayed
  thread_no   INTEGER NOT NULL,             -- item number of its thread's root
  part        INTEGER NOT NULL,             -- 0: the text; else the number of a file
  author_id   TEXT    NOT NULL,             -- '': the bridge sent it
  is_history  INTEGER NOT NULL CHECK (is_history IN (0, 1)),
  is_deleted  INTEGER NOT NULL CHECK (is_deleted IN (0, 1)),
  edited_at   INTEGER,                      -- by the service's clock
  created_at  INTEGER NOT NULL,
  PRIMARY KEY (bridge_no, channel_id, external_id)
) STRICT, WITHOUT ROWID;

CREATE INDEX bridge_messages_item ON bridge_messages (item_no);
CREATE INDEX bridge_messages_thread ON bridge_messages (thread_no, item_no);
CREATE INDEX bridge_messages_root ON bridge_messages (bridge_no, channel_id, root_id);

-- What waits for a channel, or was rejected by it. It holds no text of a message, so erasing need not know of it.
CREATE TABLE bridge_outbox (
  entry_no         INTEGER PRIMARY KEY AUTOINCREMENT,
  pair_no          INTEGER NOT NULL REFERENCES bridge_pairs (pair_no) ON DELETE CASCADE,
  key              BLOB    NOT NULL CHECK (length(key) = 16),
  action           TEXT    NOT NULL CHECK (action IN ('send', 'edit', 'delete', 'advise')),
  item_no          INTEGER REFERENCES room_items (item_no) ON DELETE CASCADE,
  part             INTEGER NOT NULL,
  advice           TEXT    NOT NULL,        -- the server's own words, for the channel only
  root_id          TEXT    NOT NULL,        -- the thread that gets them
  first_attempt_at INTEGER,
  rejection        TEXT    NOT NULL DEFAULT '',
  created_at       INTEGER NOT NULL
) STRICT;

CREATE INDEX bridge_outbox_pair ON bridge_outbox (pair_no, rejection);
CREATE INDEX bridge_outbox_item ON bridge_outbox (item_no);

CREATE TRIGGER bridge_agents_end_with_owner AFTER UPDATE OF owner_no ON room_agents WHEN NEW.owner_no IS NOT OLD.owner_no BEGIN
  DELETE FROM bridge_agents WHERE room_agent_no = NEW.room_agent_no;
END;
