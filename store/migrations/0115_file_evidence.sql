ALTER TABLE archive_preview_files ADD COLUMN verdict TEXT NOT NULL DEFAULT '';

CREATE INDEX archive_preview_files_garbled ON archive_preview_files (preview_no) WHERE verdict = 'garbled';

ALTER TABLE archive_copies ADD COLUMN versions_corrupt_since INTEGER;

CREATE INDEX archive_copies_corrupt_versions ON archive_copies (versions_corrupt_since) WHERE versions_corrupt_since IS NOT NULL;
