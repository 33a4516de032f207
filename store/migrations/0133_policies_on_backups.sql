-- Policies that refresh have backups, which keep their own history. What the planner had noted for its refreshes goes.
UPDATE archive_policies SET rule = json_set(rule, '$.refresh', json('true')) WHERE rule -> 'backup' IS NOT NULL;

CREATE TEMP TABLE refreshing AS SELECT batch_no, lower(hex(b.id)) AS id
FROM archive_policies JOIN archive_batches b USING (batch_no) WHERE rule ->> 'refresh';

-- The daemons that only `folders add` uses.
CREATE TEMP TABLE of_folders AS SELECT daemon_no, lower(hex(id)) AS id FROM daemons d
WHERE (SELECT min(p.rule -> 'backup' IS NOT NULL) FROM archive_policies p, json_tree(p.rule)
  WHERE key IN ('source', 'daemon') AND unhex(atom, '-') = d.id) IS 1;

-- A source was checked when it was last listed, so that one which is off during the upgrade is not overdue at once.
UPDATE archive_backups SET progress = json_set(progress, '$.scanned', json_object('state', '', 'at',
  strftime('%Y-%m-%dT%H:%M:%SZ', v.committed_at / 1000000, 'unixepoch')))
FROM archive_policies p JOIN daemons d ON d.id = unhex(p.rule ->> 'source', '-') JOIN daemon_views v USING (daemon_no)
WHERE p.batch_no = archive_backups.batch_no AND v.scope = 1 AND progress = '{}';

DELETE FROM notification_cases WHERE condition = 'folder_deleted'
  OR condition = 'copy_incomplete' AND key LIKE 'changed-%'
  OR condition = 'copy_corrupt' AND key LIKE '%-versions-of-%'
  OR condition IN ('policy_unmet', 'refresh_held') AND EXISTS (SELECT 1 FROM refreshing WHERE instr(replace(key, '-', ''), id) > 0)
  OR condition IN ('copy_incomplete', 'copy_corrupt', 'content_lost') AND EXISTS (SELECT 1 FROM of_folders WHERE instr(replace(key, '-', ''), id) > 0)
  OR condition = 'content_lost' AND key IN (SELECT 'content-' || content FROM archive_absences JOIN of_folders USING (daemon_no));

DELETE FROM archive_batch_items WHERE content LIKE 'tree:%' AND state = 'queued';
DELETE FROM archive_batch_items WHERE content LIKE 'tree:%' AND operation = 1 AND ended_at IS NOT NULL
  AND batch_no IN (SELECT batch_no FROM refreshing);
DELETE FROM archive_policy_content WHERE content LIKE 'tree:%' AND batch_no IN (SELECT batch_no FROM refreshing);
DELETE FROM archive_policy_shortfalls WHERE batch_no IN (SELECT batch_no FROM refreshing);
UPDATE archive_policies SET unmet = 0, unmet_why = '', unmet_since = NULL, troubles = '{}' WHERE batch_no IN (SELECT batch_no FROM refreshing);

DELETE FROM archive_comparisons WHERE policy_no IN (SELECT batch_no FROM refreshing) OR difference ->> 'renamed'
  OR daemon_no IN (SELECT daemon_no FROM of_folders) OR copy_daemon_no IN (SELECT daemon_no FROM of_folders);
UPDATE archive_comparisons SET copy_state = '' WHERE job_no = 0;
DELETE FROM content_trees WHERE daemon_no IN (SELECT daemon_no FROM of_folders);
DELETE FROM daemon_resources WHERE daemon_no IN (SELECT daemon_no FROM of_folders);
DELETE FROM daemon_views WHERE scope IN (1, 2) AND daemon_no IN (SELECT daemon_no FROM of_folders);
DELETE FROM archive_copies WHERE daemon_no IN (SELECT daemon_no FROM of_folders);
DELETE FROM archive_absences WHERE daemon_no IN (SELECT daemon_no FROM of_folders);
DELETE FROM meta WHERE key GLOB 'archive_changed:*' OR key GLOB 'archive_deleted:*';

DROP TABLE refreshing;
DROP TABLE of_folders;

DROP TABLE archive_replaced;
DROP INDEX archive_copies_corrupt_versions;
ALTER TABLE archive_copies DROP COLUMN versions_corrupt_since;
ALTER TABLE archive_copies DROP COLUMN source_attributes;
ALTER TABLE archive_policy_content DROP COLUMN successor;
ALTER TABLE archive_policy_content DROP COLUMN searched;
ALTER TABLE archive_policy_shortfalls DROP COLUMN taken_since;
ALTER TABLE archive_policy_shortfalls ADD COLUMN is_backup INTEGER NOT NULL DEFAULT 0;
