ALTER TABLE archive_policy_content ADD COLUMN successor TEXT NOT NULL DEFAULT '';
ALTER TABLE archive_policy_content ADD COLUMN searched INTEGER NOT NULL DEFAULT 0 CHECK (searched IN (0, 1));

-- The server does this when it starts, because SQL cannot read the definitions of jobs.
INSERT INTO meta (key, value) SELECT 'watch_past_evictions', x'' WHERE EXISTS (SELECT 1 FROM archive_evicted_files);

-- Comparisons now say which of the skipped entries cannot be read.
UPDATE archive_comparisons SET copy_state = '' WHERE policy_no <> 0 AND job_no = 0 AND difference -> 'skipped' IS NOT NULL;
