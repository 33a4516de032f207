ALTER TABLE bridge_guests DROP COLUMN is_advised;

-- Recent explanations of why no agent responds, kept so that they are not repeated.
CREATE TABLE bridge_advice (
  account_no INTEGER NOT NULL REFERENCES bridge_accounts (account_no) ON DELETE CASCADE,
  root_id    TEXT    NOT NULL,              -- of the thread or message in the channel
  advice     TEXT    NOT NULL,
  created_at INTEGER NOT NULL,
  PRIMARY KEY (account_no, root_id, advice)
) STRICT, WITHOUT ROWID;
