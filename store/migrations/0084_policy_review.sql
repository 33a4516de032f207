ALTER TABLE archive_policies ADD COLUMN interrupted_at INTEGER;
ALTER TABLE archive_policies ADD COLUMN review_ignore INTEGER NOT NULL DEFAULT 0;

-- Enabling a policy sets "groups" in its rule, and an update removes that. If the audit log no longer says whether a user had disabled
-- the policy, its content shows that it once ran.
UPDATE archive_policies AS p SET interrupted_at = updated_at
WHERE NOT enabled AND revision > 1 AND rule -> 'groups' IS NULL AND coalesce(
  (SELECT action = 'archive.policy.enable' FROM audit_log
    WHERE action IN ('archive.policy.enable', 'archive.policy.disable') AND outcome = 'allow'
      AND unhex(target_id, '-') = (SELECT id FROM archive_batches WHERE batch_no = p.batch_no)
    ORDER BY audit_no DESC LIMIT 1),
  EXISTS (SELECT 1 FROM archive_policy_content WHERE batch_no = p.batch_no));

UPDATE archive_policies SET review_ignore = 1
WHERE EXISTS (SELECT 1 FROM json_each(rule, '$.ignore') WHERE value IN ('Icon', '/Icon', '**/Icon'));

-- Ignore patterns now select other files, so what they left out is compared again.
UPDATE archive_comparisons SET copy_state = '' WHERE policy_no <> 0 AND job_no = 0 AND difference -> 'ignored' IS NOT NULL;
