-- Earlier releases let keys read everybody's private rooms without saying so. Admins are asked about each of them once.
ALTER TABLE api_keys ADD COLUMN unreviewed INTEGER NOT NULL DEFAULT 0;

UPDATE api_keys SET unreviewed = 1
WHERE revoked_at IS NULL AND project_no IS NULL
  AND (instr(scopes, '"rooms:') OR role <> 'admin' AND instr(scopes, '"admin:*"'))
  AND (person_no IS NULL OR person_no IN (SELECT person_no FROM people WHERE role = 'admin'));
