-- Copies whose verification has ended because their files changed or were seen missing.
ALTER TABLE archive_copies ADD COLUMN changed INTEGER NOT NULL DEFAULT 0;
