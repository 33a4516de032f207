ALTER TABLE tasks ADD COLUMN sealed BLOB;
CREATE INDEX tasks_sealed ON tasks (task_no) WHERE sealed IS NOT NULL;
