-- An agent may read a project or the archive while it acts in a room. It ends with the agent's membership.
CREATE TABLE room_grants (
  id            BLOB    NOT NULL PRIMARY KEY CHECK (length(id) = 16),
  room_agent_no INTEGER NOT NULL,
  room_no       INTEGER NOT NULL,
  project_no    INTEGER REFERENCES projects (project_no),      -- NULL: the archive
  created_by    TEXT    NOT NULL,
  created_at    INTEGER NOT NULL,
  FOREIGN KEY (room_no, room_agent_no) REFERENCES room_members (room_no, room_agent_no) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX room_grants_by_member ON room_grants (room_agent_no, room_no, coalesce(project_no, 0));
CREATE INDEX room_grants_by_project ON room_grants (project_no);
CREATE TRIGGER room_grants_end_with_project AFTER UPDATE OF is_active ON projects WHEN NOT new.is_active BEGIN
  DELETE FROM room_grants WHERE project_no = new.project_no;
END;
