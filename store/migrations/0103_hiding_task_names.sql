ALTER TABLE tasks ADD COLUMN argument_facts INTEGER NOT NULL DEFAULT 0;
CREATE TABLE hiding_task_names (
  project_no   INTEGER NOT NULL REFERENCES projects (project_no),
  name         TEXT    NOT NULL,
  masked_up_to INTEGER NOT NULL,
  last_task_no INTEGER NOT NULL,
  PRIMARY KEY (project_no, name)
) STRICT, WITHOUT ROWID;

-- For counting the runs that were never sent.
CREATE INDEX fires_expired ON fires (finished_at, fired_at) WHERE error_code = 'expired';
CREATE INDEX schedule_misfires_capped ON schedule_misfires (at) WHERE reason = 'catch_up_cap';
