ALTER TABLE archive_preview_files ADD COLUMN sha256 BLOB;

-- The content, by name, that a policy has reported as unmet and has not met since.
CREATE TABLE archive_policy_reported (
  batch_no INTEGER NOT NULL REFERENCES archive_policies (batch_no) ON DELETE CASCADE,
  name     TEXT    NOT NULL,
  PRIMARY KEY (batch_no, name)
) STRICT, WITHOUT ROWID;
