CREATE INDEX tasks_revoked ON tasks (project_no, finished_at) WHERE state = 'revoked';
