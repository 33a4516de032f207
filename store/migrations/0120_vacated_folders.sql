ALTER TABLE archive_copies ADD COLUMN vacated_key TEXT NOT NULL DEFAULT '';
