-- 0.4.0 stored only the daemon that a copy came from, so folders of one name in several roots shared a history. Jobs and comparisons
-- name those folders by their IDs. A history that none of them explains stays unused, and its copy is adopted by its content.

-- The ID of a folder is a digest of its root and its path below that.
CREATE TABLE old_histories AS
SELECT *, 'tree:' || lower(hex(substr(sha256(CAST(substr(path, 1, instr(path, '/') - 1) || char(0) || below AS BLOB)), 1, 20))) AS copy_id,
  rtrim(below, replace(below, '/', '')) AS dir -- with its last slash
FROM (SELECT rowid AS history_no, daemon_no, path, source_daemon_no, substr(path, instr(path, '/') + 1) AS below
  FROM archive_mirrors WHERE source_dir = '');
CREATE INDEX old_histories_by_copy ON old_histories (daemon_no, path, source_daemon_no);

-- The folders whose files a copy has, or may have had. First those that a job has transferred to it; repairs and restores do not count.
CREATE TABLE old_sources AS
SELECT h.history_no, j.request ->> 'resource_id' AS resource_id, min(j.job_no) AS first_job_no,
  max(EXISTS (SELECT 1 FROM archive_policies p CROSS JOIN archive_batches b USING (batch_no)
    WHERE b.id = unhex(j.request ->> '$.origin.policy', '-') AND p.rule ->> 'source' = j.request ->> 'source')) AS by_policy,
  NULL AS source_dir
FROM archive_jobs j CROSS JOIN old_histories h ON h.daemon_no = j.target_daemon_no AND h.source_daemon_no = j.source_daemon_no
  AND h.path = concat_ws('/', j.request ->> '$.destination.contentRootId', nullif(j.request ->> '$.destination.relativeDir', ''), j.title)
WHERE j.operation = 1 AND j.placeholder = 0 AND (j.committed = 1 OR j.state <= 90) AND j.request -> 'mend' IS NULL
  AND j.request ->> 'resource_id' LIKE 'tree:%' AND j.request ->> 'resource_id' NOT LIKE '%@%'
GROUP BY 1, 2;
CREATE UNIQUE INDEX old_sources_by_history ON old_sources (history_no, resource_id);

-- A copy that none of these has made may have been adopted without a job. If no job has written to it, the most similar folder owns it.
INSERT OR IGNORE INTO old_sources (history_no, resource_id, by_policy)
SELECT history_no, resource_id, 0 FROM (
  SELECT h.history_no, c.resource_id, row_number() OVER (PARTITION BY h.history_no ORDER BY max(c.difference ->> 'same') DESC) AS rank
  FROM old_histories h CROSS JOIN archive_comparisons c ON c.copy_daemon_no = h.daemon_no AND c.copy_resource_id = h.copy_id
  WHERE c.daemon_no = h.source_daemon_no AND c.policy_no <> 0 AND c.difference ->> 'adopted' AND c.difference -> 'renamed' IS NULL
    AND NOT EXISTS (SELECT 1 FROM archive_comparisons o WHERE o.daemon_no = c.daemon_no AND o.resource_id = c.resource_id
      AND o.copy_daemon_no = c.copy_daemon_no AND o.policy_no = c.policy_no AND o.difference ->> 'same' > coalesce(c.difference ->> 'same', 0))
    AND NOT EXISTS (SELECT 1 FROM archive_copies k CROSS JOIN old_sources s ON s.history_no = h.history_no AND s.resource_id = k.origin_resource
      WHERE k.daemon_no = h.daemon_no AND k.resource_id = h.copy_id AND k.origin_daemon_no = h.source_daemon_no)
  GROUP BY 1, 2) AS a
WHERE rank = 1 OR EXISTS (SELECT 1 FROM old_sources s WHERE s.history_no = a.history_no)
ORDER BY history_no, rank;

-- Fields 8 and 9 of a summary are its root and directory. A folder that was deleted is found by its ID, unless its root is gone too.
UPDATE old_sources AS s SET source_dir = rtrim(coalesce(
  (SELECT protobuf_text(r.summary, 8) || '/' || protobuf_text(r.summary, 9) FROM daemon_resources r
    WHERE r.daemon_no = h.source_daemon_no AND r.resource_id = s.resource_id AND NOT r.absent),
  (SELECT r.root_id || '/' || h.dir FROM daemon_storage r WHERE r.daemon_no = h.source_daemon_no
    AND s.resource_id = 'tree:' || lower(hex(substr(sha256(CAST(r.root_id || char(0) || h.below AS BLOB)), 1, 20))))), '/')
FROM old_histories h WHERE h.history_no = s.history_no;

CREATE TABLE old_claims AS
SELECT h.*, s.source_dir, s.by_policy, s.source_dir || '/' || substr(h.below, length(h.dir) + 1) AS source_path, d.name AS source_daemon
FROM old_histories h JOIN old_sources s USING (history_no) JOIN daemons d ON d.daemon_no = h.source_daemon_no
ORDER BY h.history_no, s.first_job_no NULLS LAST, s.rowid;
CREATE INDEX old_claims_by_copy ON old_claims (daemon_no, path);

-- Each folder gets the history. The lowest rowid owns the copy, so the order matters.
INSERT OR IGNORE INTO archive_mirrors (daemon_no, path, source_daemon_no, revision, disks, paths, source_dir)
SELECT m.daemon_no, m.path, m.source_daemon_no, m.revision, m.disks, m.paths, c.source_dir
FROM old_claims c CROSS JOIN archive_mirrors m ON m.rowid = c.history_no WHERE c.source_dir <> '' ORDER BY c.rowid;
DELETE FROM archive_mirrors WHERE rowid IN (SELECT history_no FROM old_claims WHERE source_dir <> '');

-- A copy is mixed if two folders of one machine have written to it, or the policies of two machines of which neither relays the other.
INSERT OR IGNORE INTO archive_mixed_copies (daemon_no, path, sources)
SELECT daemon_no, path, group_concat(iif(source_dir <> '', json_quote(source_daemon || ':' || source_path),
  'a folder in a former root of ' || source_daemon), ' and ' ORDER BY a.rowid)
FROM old_claims a WHERE EXISTS (SELECT 1 FROM old_claims b WHERE b.daemon_no = a.daemon_no AND b.path = a.path AND b.rowid <> a.rowid
  AND (b.history_no = a.history_no OR a.by_policy AND b.by_policy AND NOT EXISTS (SELECT 1 FROM archive_mirrors m
    WHERE m.daemon_no = a.source_daemon_no AND m.path = a.source_path AND m.source_daemon_no = b.source_daemon_no AND m.source_dir = b.source_dir
      OR m.daemon_no = b.source_daemon_no AND m.path = b.source_path AND m.source_daemon_no = a.source_daemon_no AND m.source_dir = a.source_dir)))
GROUP BY daemon_no, path;

-- These comparisons may have used the history of another folder.
UPDATE archive_comparisons SET copy_state = '' WHERE (copy_daemon_no, copy_resource_id) IN (
  SELECT h.daemon_no, h.copy_id FROM old_histories h CROSS JOIN archive_comparisons c ON c.copy_daemon_no = h.daemon_no AND c.copy_resource_id = h.copy_id
  GROUP BY 1, 2 HAVING count(DISTINCT c.resource_id) > 1);

DROP TABLE old_claims;
DROP TABLE old_sources;
DROP TABLE old_histories;
