CREATE TABLE archive_policy_content (
  batch_no    INTEGER NOT NULL REFERENCES archive_policies (batch_no) ON DELETE CASCADE,
  content     TEXT    NOT NULL,
  resource_id TEXT    NOT NULL,
  missing_at  INTEGER,
  dropped     INTEGER NOT NULL CHECK (dropped IN (0, 1)),
  PRIMARY KEY (content, batch_no)
) STRICT, WITHOUT ROWID;
