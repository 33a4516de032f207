-- Up to 0.4.0, nothing checked that a copy still has the files that were evicted to it.
-- In a definition, 14.1.5 is the copy: 2 is its ID, and 3.3 its fingerprint.
INSERT INTO archive_evicted_checks (job_no, daemon_no, resource_id, copy_state, missing, dismissed)
SELECT j.job_no, j.target_daemon_no, protobuf_text(j.definition, 14, 1, 5, 2), protobuf_text(j.definition, 14, 1, 5, 3, 3), x'', x''
FROM archive_evicted_files f CROSS JOIN archive_jobs j USING (job_no)
WHERE f.part = 0 AND j.operation = 3 AND j.committed = 1 AND j.state <> 92 AND j.target_daemon_no IS NOT NULL
  AND j.job_no NOT IN (SELECT job_no FROM archive_evicted_checks);
