-- Evicted files are looked for in the folders that have changed last when their own has lost most of them.
ALTER TABLE daemon_resources ADD COLUMN changed_query INTEGER NOT NULL DEFAULT 0;
ALTER TABLE archive_evicted_checks ADD COLUMN search_from INTEGER;
ALTER TABLE archive_evicted_checks ADD COLUMN past TEXT NOT NULL DEFAULT '' CHECK (past IN ('', 'unchecked', 'dismissed'));
