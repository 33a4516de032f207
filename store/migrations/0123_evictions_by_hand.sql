-- Policies check the files that users have evicted under 0.4.0, since the copy is their only one. 0.5.0 did this at its first start and
-- then deleted the key; doing it again would undo a `policies forget`.
-- In a definition, 4.3.3 is the fingerprint of the source and 14.1.5.2 the ID of the copy.
INSERT OR IGNORE INTO archive_given_up (batch_no, content, job_no)
SELECT p.batch_no, 'tree:' || protobuf_text(j.definition, 4, 3, 3), j.job_no
FROM archive_evicted_files f CROSS JOIN archive_jobs j USING (job_no) CROSS JOIN daemons d ON d.daemon_no = f.daemon_no
  CROSS JOIN archive_policies p ON d.id = unhex(p.rule ->> 'source', '-')
WHERE EXISTS (SELECT 1 FROM meta WHERE key = 'watch_past_evictions')
  AND f.part = 0 AND j.operation = 3 AND j.committed = 1 AND j.state <> 92 AND j.request ->> '$.origin.policy' IS NULL
  AND j.job_no NOT IN (SELECT job_no FROM archive_given_up)
  AND (EXISTS (SELECT 1 FROM archive_policy_content k WHERE k.batch_no = p.batch_no AND k.resource_id = f.resource_id)
    OR EXISTS (SELECT 1 FROM archive_comparisons m WHERE m.copy_daemon_no = j.target_daemon_no
      AND m.copy_resource_id = protobuf_text(j.definition, 14, 1, 5, 2) AND m.policy_no = p.batch_no AND m.difference ->> 'adopted'));

DELETE FROM meta WHERE key = 'watch_past_evictions';
