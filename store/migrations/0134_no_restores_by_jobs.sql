-- Restores run on snapshots. Of one that a batch was making, the jobs that have begun go on, and nothing else starts.
UPDATE archive_batch_items SET state = 'cancelled', detail = 'the server was upgraded; run `signalbox versions restore` again', retry_at = NULL,
  holder_id = NULL, ended_at = unixepoch() * 1000000
WHERE state IN ('new', 'queued') AND batch_no IN (SELECT batch_no FROM archive_batches WHERE wish -> 'restore' IS NOT NULL);
UPDATE archive_batches SET state = 'cancelled', ended_at = unixepoch() * 1000000
WHERE state IN ('previewing', 'previewed', 'started') AND wish -> 'restore' IS NOT NULL;

-- The orders to expire old versions.
DELETE FROM daemon_deliveries WHERE command_no IN (SELECT command_no FROM daemon_commands WHERE kind = 31);
DELETE FROM daemon_commands WHERE kind = 31;

DROP INDEX archive_preview_files_changed;
DROP INDEX archive_preview_files_garbled;
ALTER TABLE archive_preview_files DROP COLUMN old_bytes;
ALTER TABLE archive_preview_files DROP COLUMN sha256;
ALTER TABLE archive_preview_files DROP COLUMN verdict;
ALTER TABLE archive_mirrors DROP COLUMN disks;
ALTER TABLE archive_comparisons DROP COLUMN behind_since;

-- Every policy now takes cross-seeded torrents as a group. One that was enabled before there were groups evicts nothing until it is
-- enabled again.
UPDATE archive_policies SET rule = json_set(rule, '$.review_evictions', json('true'))
WHERE enabled AND rule ->> 'give_up' IS NOT NULL AND rule ->> 'groups' IS NULL;

-- Whether the content of a held eviction is at its source is no longer stored.
UPDATE archive_held_evictions SET state = 'held' WHERE state = 'absent';

-- A request for an inventory now always takes all its pages.
ALTER TABLE inventory_requests DROP COLUMN single;

-- A request holds the state of its one open query. A query is now numbered by its command: each had one, so that no new number is
-- below a stored one.
ALTER TABLE inventory_requests DROP COLUMN next_page;
ALTER TABLE inventory_requests ADD COLUMN last_index INTEGER NOT NULL DEFAULT -1;
ALTER TABLE inventory_requests ADD COLUMN content_revision TEXT NOT NULL DEFAULT '';
ALTER TABLE inventory_requests ADD COLUMN command_no INTEGER NOT NULL DEFAULT 0;
ALTER TABLE inventory_requests ADD COLUMN page INTEGER NOT NULL DEFAULT 0;
ALTER TABLE inventory_requests ADD COLUMN snapshot_id BLOB;
ALTER TABLE inventory_requests ADD COLUMN chunks INTEGER NOT NULL DEFAULT 0;
ALTER TABLE inventory_requests ADD COLUMN page_entries INTEGER NOT NULL DEFAULT 0;
ALTER TABLE inventory_requests ADD COLUMN due_at INTEGER;
UPDATE inventory_requests SET command_no = coalesce((SELECT max(c.command_no) FROM inventory_queries q
  JOIN daemon_commands c ON c.command_no = q.command_no WHERE q.request_no = inventory_requests.request_no), 0);
UPDATE inventory_requests SET state = 'failed' WHERE state = 'open' AND command_no = 0;
DROP TABLE inventory_queries;

-- Route updates above a gap are no longer kept. They were not acknowledged, so their daemons still have them.
DELETE FROM archive_route_updates WHERE buffered = 1;
ALTER TABLE archive_route_updates DROP COLUMN buffered;
