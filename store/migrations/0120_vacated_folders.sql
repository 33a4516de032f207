ALTER TABLE archive_copies ADD COLUMN vacated INTEGER NOT NULL DEFAULT 0 CHECK (vacated IN (0, 1));
