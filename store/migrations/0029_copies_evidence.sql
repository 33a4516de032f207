-- What the last full list of a daemon's resources left out, and which sources a job has read whole.
ALTER TABLE daemon_views ADD COLUMN unhashed BLOB;
ALTER TABLE archive_copies ADD COLUMN sent_key TEXT NOT NULL DEFAULT '';
ALTER TABLE archive_copies ADD COLUMN sent_at INTEGER;
ALTER TABLE archive_copies ADD COLUMN sent_bytes INTEGER NOT NULL DEFAULT 0;
