-- The projects that a needs_attention rule leaves out.
CREATE TABLE notification_rule_exclusions (
  rule_no    INTEGER NOT NULL REFERENCES notification_rules (rule_no) ON DELETE CASCADE,
  project_no INTEGER NOT NULL REFERENCES projects (project_no),
  PRIMARY KEY (rule_no, project_no)
) STRICT, WITHOUT ROWID;
