ALTER TABLE archive_jobs ADD COLUMN intent INTEGER NOT NULL DEFAULT 0 CHECK (intent IN (0, 1, 2));
ALTER TABLE archive_jobs ADD COLUMN evict_job_no INTEGER REFERENCES archive_jobs (job_no);

-- Until now only the story said which evict a move went on with, and that a job was cancelled.
UPDATE archive_jobs SET evict_job_no = (
  SELECT e.job_no FROM archive_timeline t JOIN archive_jobs e ON e.id = unhex(t.detail ->> 'evict_job', '-')
  WHERE t.job_no = archive_jobs.job_no AND t.event = 'move' ORDER BY t.entry_no DESC LIMIT 1)
WHERE operation = 1;

-- A cancel that a commit has overtaken still counts for what has not been deleted yet: a move without its evict, an evict that
-- nobody resumed since, and the evict of a cancelled move. So does the cancel of a batch whose moves are still copying.
UPDATE archive_jobs SET intent = 1 WHERE state < 90 AND (
  (SELECT t.detail ->> 'decision' FROM archive_timeline t
    WHERE t.event = 'decision' AND (t.job_no = archive_jobs.job_no
        OR t.job_no = (SELECT p.job_no FROM archive_jobs p WHERE p.job_no = archive_jobs.parent_job_no AND p.evict_job_no = archive_jobs.job_no))
      AND (t.detail ->> 'decision' = 'job.cancel'
        OR t.detail ->> 'decision' = 'job.resume' AND t.job_no = archive_jobs.job_no AND archive_jobs.operation = 3)
    ORDER BY t.entry_no DESC LIMIT 1) = 'job.cancel'
  OR operation = 1 AND EXISTS (SELECT 1 FROM archive_batch_items i JOIN archive_batches b USING (batch_no)
    WHERE i.job_no = archive_jobs.job_no AND b.operation = 'move' AND b.state = 'cancelled'));
