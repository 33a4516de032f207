-- A file that has replaced an evicted one is checked in its place.
ALTER TABLE archive_evicted_checks ADD COLUMN edits BLOB NOT NULL DEFAULT x'';
