ALTER TABLE archive_policies ADD COLUMN troubles TEXT NOT NULL DEFAULT '{}';
