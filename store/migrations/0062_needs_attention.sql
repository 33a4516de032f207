-- A rule reports beyond its project with the permissions of whoever saved it. Older rules have no owner until they are saved.
ALTER TABLE notification_rules ADD COLUMN made_by TEXT NOT NULL DEFAULT '';
ALTER TABLE notifications ADD COLUMN restriction TEXT NOT NULL DEFAULT '';

-- The conditions that a rule has reported and that have not ended since.
CREATE TABLE notification_conditions (
  rule_no     INTEGER NOT NULL, -- 0: the automation rules
  condition   TEXT    NOT NULL,
  key         TEXT    NOT NULL,
  stage       TEXT    NOT NULL,
  notified_at INTEGER NOT NULL,
  PRIMARY KEY (rule_no, condition, key)
) STRICT, WITHOUT ROWID;
