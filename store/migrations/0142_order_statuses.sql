ALTER TABLE bridge_messages ADD COLUMN order_id BLOB;
ALTER TABLE bridge_messages ADD COLUMN status_digest TEXT NOT NULL DEFAULT '';
CREATE INDEX bridge_messages_order ON bridge_messages (order_id) WHERE order_id IS NOT NULL;

ALTER TABLE bridge_outbox RENAME TO bridge_outbox_old;

CREATE TABLE bridge_outbox (
  entry_no         INTEGER PRIMARY KEY AUTOINCREMENT,
  pair_no          INTEGER NOT NULL REFERENCES bridge_pairs (pair_no) ON DELETE CASCADE,
  key              BLOB    NOT NULL CHECK (length(key) = 16),
  action           TEXT    NOT NULL CHECK (action IN ('send', 'edit', 'delete', 'advise', 'status')),
  item_no          INTEGER REFERENCES room_items (item_no) ON DELETE CASCADE,
  part             INTEGER NOT NULL,
  advice           TEXT    NOT NULL,
  root_id          TEXT    NOT NULL,
  first_attempt_at INTEGER,
  rejection        TEXT    NOT NULL DEFAULT '',
  created_at       INTEGER NOT NULL,
  order_id         BLOB
) STRICT;

INSERT INTO bridge_outbox SELECT entry_no, pair_no, key, action, item_no, max(part, 0), advice, root_id, first_attempt_at, rejection,
  created_at, NULL FROM bridge_outbox_old;
DROP TABLE bridge_outbox_old;

CREATE INDEX bridge_outbox_order ON bridge_outbox (order_id) WHERE order_id IS NOT NULL;
CREATE INDEX bridge_outbox_pair ON bridge_outbox (pair_no, rejection);
CREATE INDEX bridge_outbox_item ON bridge_outbox (item_no);
