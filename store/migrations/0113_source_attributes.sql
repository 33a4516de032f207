-- A copy is refreshed for modes, owners and times only when those of its source have changed.
ALTER TABLE archive_copies ADD COLUMN source_attributes TEXT NOT NULL DEFAULT '';
