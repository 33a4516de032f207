ALTER TABLE schedules ADD COLUMN removal TEXT CHECK (removal IN ('expected', 'unexpected'));
CREATE INDEX schedules_removed ON schedules (project_no, name) WHERE removal IS NOT NULL;
