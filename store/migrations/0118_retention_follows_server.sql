ALTER TABLE projects ADD COLUMN retention_follows_server INTEGER NOT NULL DEFAULT 0 CHECK (retention_follows_server IN (0, 1));
