CREATE TABLE memberships (
  membership_no INTEGER PRIMARY KEY AUTOINCREMENT,
  person_no     INTEGER NOT NULL REFERENCES people (person_no),
  project_no    INTEGER REFERENCES projects (project_no), -- NULL: every project
  role          TEXT    NOT NULL CHECK (role IN ('viewer', 'operator', 'admin', 'auditor')),
  created_at    INTEGER NOT NULL,
  updated_at    INTEGER NOT NULL
) STRICT;

CREATE UNIQUE INDEX memberships_person ON memberships (person_no, project_no);
CREATE UNIQUE INDEX memberships_everywhere ON memberships (person_no) WHERE project_no IS NULL;

ALTER TABLE api_keys ADD COLUMN person_no INTEGER REFERENCES people (person_no);
