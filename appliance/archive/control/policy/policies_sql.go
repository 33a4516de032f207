package policy

import (
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// selectPolicies reads all of them, oldest first.
func selectPolicies(tx store.Reader) ([]*Policy, error) {
	return store.All(tx, func(row *store.Row) (*Policy, error) {
		p := &Policy{}
		return p, row.Scan(&p.No, &p.ID, &p.Name, store.JSON(&p.Rule), &p.Revision, &p.Enabled, &p.Unmet, &p.UnmetWhy, &p.UnmetSince, &p.CreatedAt,
			&p.UpdatedAt, &p.CreatedBy, &p.InterruptedAt, &p.restoredAt)
	}, `SELECT batch_no, b.id, p.name, p.rule, p.revision, p.enabled, p.unmet, p.unmet_why, p.unmet_since, b.created_at, p.updated_at,
		b.created_by, p.interrupted_at, p.restored_at
		FROM archive_policies p JOIN archive_batches b USING (batch_no) ORDER BY batch_no`)
}

func anyEnabled(tx store.Reader) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_policies WHERE enabled)`)
}

func putPolicy(tx *store.Tx, p *Policy) error {
	return tx.Do(`INSERT INTO archive_policies (batch_no, name, rule, revision, enabled, unmet, unmet_why, unmet_since, updated_at, interrupted_at)
		VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10) ON CONFLICT (batch_no) DO UPDATE SET rule = ?3, revision = ?4, enabled = ?5, unmet = ?6,
		unmet_why = ?7, unmet_since = ?8, updated_at = ?9, interrupted_at = ?10`,
		p.No, p.Name, store.JSON(p.Rule), p.Revision, p.Enabled, p.Unmet, p.UnmetWhy, p.UnmetSince, p.UpdatedAt, p.InterruptedAt)
}

func deletePolicy(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM archive_policies WHERE batch_no = ?`, no)
}

// forgive has the items that have ended so far hold nothing back.
func forgive(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE archive_policies SET forgiven_at = ? WHERE batch_no = ?`, tx.Now(), no)
}

// ofContent narrows a statement to one piece of content, unless the key is empty.
func ofContent(column, key string) (condition string, args []any) {
	if key == "" {
		return "", nil
	}
	return " AND " + column + " = ?", []any{key}
}

// sqlRestored is true of a row j of archive_jobs that is an eviction whose content a user has restored, or is restoring. One that was
// stopped (intent 1) restores by itself if its commit overtook the stop, and counts as cancelled.
const sqlRestored = `(coalesce(j.restore, 0) <> 0 AND j.intent <> 1)`

// selectAttempts leaves out the previews that failed before a job restored their source.
func selectAttempts(tx store.Reader, key string) (map[string][]attempt, error) {
	all := map[string][]attempt{}
	only, args := ofContent("i.content", key)
	return all, store.Each(tx, func(row *store.Row) error {
		var a attempt
		err := row.Scan(&a.key, &a.policyNo, &a.itemNo, &a.operation, &a.sourceNo, &a.targetNo, &a.resourceID, &a.state, &a.detail, &a.tries, &a.jobNo, &a.endedAt,
			&a.addOnly, &a.selection, &a.deferred, &a.otherPatterns, &a.restored, &a.restoredNo, &a.allowsLinks,
			&a.allowsLoss)
		all[a.key] = append(all[a.key], a)
		return err
	}, `SELECT i.content, i.batch_no, i.item_no, i.operation, i.source_daemon_no, i.target_daemon_no, i.request ->> 'resource_id',
			iif(i.state = 'done' AND j.`+jobsql.Cancelled+`, 'cancelled', i.state), i.detail, i.tries, coalesce(i.job_no, 0), i.ended_at,
			coalesce(i.request ->> 'add_only', 0), 
			coalesce(i.request ->> 'selection', ''),
			i.content LIKE 'tree:%' AND EXISTS (SELECT 1 FROM archive_previews v WHERE v.job_no = i.job_no AND v.summary ->> 'deferred'),
		i.content LIKE 'tree:%' AND i.`+jobsql.Transfer+` AND i.ended_at IS NOT NULL AND i.request -> 'ignore' IS NOT p.rule -> 'ignore',
			`+sqlRestored+`, (SELECT coalesce(max(e.job_no), 0) FROM archive_jobs e WHERE e.parent_job_no = i.job_no AND e.restore <> 0),
			coalesce(i.request ->> 'allow_library_links', 0), coalesce(i.request ->> 'allow_attribute_loss', 0)
		FROM archive_policies p CROSS JOIN archive_batch_items i ON i.batch_no = p.batch_no LEFT JOIN archive_jobs j ON j.job_no = i.job_no
		WHERE i.content <> '' AND (i.ended_at IS NULL OR coalesce(j.ended_at, i.ended_at) > p.forgiven_at) `+only+`
			AND NOT (i.state = 'failed' AND i.job_no IS NULL AND EXISTS (SELECT 1 FROM archive_copies c
				WHERE c.daemon_no = i.source_daemon_no AND c.resource_id = i.request ->> 'resource_id' AND c.verified_at > i.ended_at))
		ORDER BY i.item_no`, args...)
}

// selectPurgedTorrents finds the daemons that each torrent has been evicted from for good.
func selectPurgedTorrents(tx store.Reader) (map[spot]bool, error) {
	return selectSpots(tx, `SELECT coalesce(j.source_daemon_no, 0), j.request ->> 'resource_id' FROM archive_jobs j
		WHERE j.`+jobsql.Evict+` AND j.`+jobsql.Completed+` AND j.request ->> 'resource_id' GLOB 'torrent:*'`)
}

// sqlBroughtBack selects the transfers by which a user has brought a folder back to where it was evicted from. Its ID at the target
// is only in the evidence. A restore of versions, whose ID has a time, brings back only a part.
const sqlBroughtBack = `SELECT DISTINCT j.job_no, e.resource_id FROM archive_jobs j
		CROSS JOIN archive_evidence proof ON proof.job_no = j.job_no AND proof.step = ?
		CROSS JOIN (SELECT source_daemon_no AS daemon_no, request ->> 'resource_id' AS resource_id, min(job_no) AS first_no FROM archive_jobs
			WHERE ` + jobsql.Evict + ` AND committed = 1 AND request ->> 'resource_id' LIKE 'tree:%' GROUP BY 1, 2) e
		ON e.daemon_no = j.target_daemon_no AND e.first_no < j.job_no AND instr(proof.evidence, CAST(e.resource_id AS BLOB)) > 0
	WHERE j.` + jobsql.Transfer + ` AND j.committed = 1 AND j.request ->> 'resource_id' GLOB 'tree:*'
		AND j.request ->> 'resource_id' NOT GLOB '*@*' AND j.request -> 'mend' IS NULL AND ` + copies.SQLByHand

// selectRestoredSources finds what users have restored from the trash or transferred back, and has not been evicted since. It goes by
// places, since an edit gives a folder another key. A folder that refills can have several evictions in the trash, so a later job
// need not have come after the restore.
func selectRestoredSources(tx store.Reader) (map[spot]bool, error) {
	return selectSpots(tx, `WITH back AS MATERIALIZED (`+sqlBroughtBack+`), restored AS MATERIALIZED (
			SELECT j.job_no, j.target_daemon_no AS daemon_no, back.resource_id, j.ended_at FROM back CROSS JOIN archive_jobs j USING (job_no)
			UNION ALL SELECT j.job_no, j.source_daemon_no, j.request ->> 'resource_id', j.ended_at FROM archive_jobs j
			WHERE j.`+jobsql.Evict+` AND `+sqlRestored+`),
		evicted AS MATERIALIZED (SELECT j.job_no, j.source_daemon_no AS daemon_no, j.request ->> 'resource_id' AS resource_id, j.created_at
			FROM archive_jobs j WHERE j.job_no > (SELECT min(job_no) FROM restored) AND j.`+jobsql.Evict+` AND j.committed = 1 AND j.restore = 0
				AND NOT j.`+jobsql.Cancelled+`)
		SELECT coalesce(daemon_no, 0), coalesce(resource_id, '') FROM restored r WHERE NOT EXISTS (SELECT 1 FROM evicted e WHERE e.daemon_no = r.daemon_no
			AND e.resource_id = r.resource_id AND e.job_no > r.job_no AND e.created_at >= r.ended_at)`, int32(pb.JobStep_JOB_STEP_COMMIT))
}

func selectSpots(tx store.Reader, query string, args ...any) (map[spot]bool, error) {
	all := map[spot]bool{}
	return all, store.Each(tx, func(row *store.Row) error {
		var at spot
		err := row.Scan(&at.daemonNo, &at.path)
		all[at] = true
		return err
	}, query, args...)
}

func selectGivenUp(tx store.Reader, key string) (map[string][]givenUp, error) {
	all := map[string][]givenUp{}
	only, args := ofContent("g.content", key)
	return all, store.Each(tx, func(row *store.Row) error {
		var (
			g   givenUp
			key string
		)
		err := row.Scan(&key, &g.policyNo, &g.daemonNo, &g.name, &g.at, &g.jobNo, &g.resourceID, &g.listed, &g.byHand)
		all[key] = append(all[key], g)
		return err
	}, `SELECT g.content, g.batch_no, j.source_daemon_no, j.title, j.created_at, j.job_no, j.request ->> 'resource_id',
			EXISTS (SELECT 1 FROM archive_evicted_files f WHERE f.job_no = j.job_no), `+copies.SQLByHand+`
		FROM archive_given_up g CROSS JOIN archive_jobs j USING (job_no)
		WHERE j.committed = 1 AND NOT j.`+jobsql.Cancelled+only, args...)
}

func insertGivenUp(tx *store.Tx, policyNo int64, key string, jobNo int64) error {
	return tx.Do(`INSERT INTO archive_given_up (batch_no, content, job_no) VALUES (?, ?, ?)`, policyNo, key, jobNo)
}

// selectEviction finds no key for a job that no policy has made.
func selectEviction(tx store.Reader, jobNo int64) (e eviction, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var no int64
		err := row.Scan(&e.key, &e.sourceNo, &no)
		e.policies = append(e.policies, no)
		return err
	}, `SELECT g.content, j.source_daemon_no, g.batch_no FROM archive_given_up g CROSS JOIN archive_jobs j USING (job_no)
		WHERE g.job_no = ? AND NOT `+copies.SQLByHand, jobNo)
	return e, err
}

func deleteGivenUp(tx *store.Tx, policyNo int64, key string) error {
	return tx.Do(`DELETE FROM archive_given_up WHERE content = ? AND batch_no = ?`, key, policyNo)
}

// selectOpenJobs reads the identities and the resources that jobs have reserved. Of two jobs on one, the one at work counts.
func selectOpenJobs(tx store.Reader) (map[string]openJob, map[spot]openJob, error) {
	byIdentity, byResource := map[string]openJob{}, map[spot]openJob{}
	return byIdentity, byResource, store.Each(tx, func(row *store.Row) error {
		var (
			j    openJob
			at   spot
			kind string
		)
		err := row.Scan(&kind, &at.daemonNo, &at.path, &j.id, &j.evicts, &j.trash, &j.sourceNo, &j.targetNo, &j.held, &j.wait)
		if kind == "resource" {
			byResource[at] = j
		} else {
			byIdentity[at.path] = j
		}
		return err
	}, `SELECT r.kind, r.daemon_no, r.name, j.id, j.`+jobsql.Evict+`, j.`+jobsql.Evict+` AND j.committed = 1 AS trash, coalesce(j.source_daemon_no, 0),
			coalesce(j.target_daemon_no, 0), j.`+jobsql.Manual+` OR j.wait_reason = ?, j.wait_reason
		FROM archive_reservations r JOIN archive_jobs j USING (job_no)
		WHERE r.released_at IS NULL AND r.kind <> 'destination' ORDER BY trash DESC`, int32(pb.WaitReason_WAIT_REASON_OPERATOR_HOLD))
}

func selectListed(tx store.Reader) (map[int64]time.Time, error) {
	all := map[int64]time.Time{}
	return all, store.Each(tx, func(row *store.Row) error {
		var (
			no int64
			at time.Time
		)
		err := row.Scan(&no, &at)
		all[no] = at
		return err
	}, `SELECT daemon_no, committed_at FROM daemon_views WHERE scope = ?`, int32(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES))
}

// pruneItems deletes old items of policies. What a person has cancelled or may still take back stays, for it holds the policy back.
func pruneItems(tx *store.Tx, limit int) (int64, error) {
	res, err := tx.Exec(`DELETE FROM archive_batch_items WHERE item_no IN (SELECT i.item_no FROM archive_policies p
		CROSS JOIN archive_batch_items i ON i.batch_no = p.batch_no LEFT JOIN archive_jobs j ON j.job_no = i.job_no
		WHERE i.ended_at < ? AND (i.state <> 'cancelled' AND (j.state IS NULL OR j.`+jobsql.CompletedOrFailed+`)
			OR iif(i.job_no IS NULL, i.ended_at, j.ended_at) <= p.forgiven_at) LIMIT ?)`,
		tx.Now().Add(-batch.Kept), limit)
	return res.RowsAffected(), err
}

// selectFolderKey is the key that a folder has now; "" if it is not listed.
func selectFolderKey(tx store.Reader, daemonNo int64, resourceID string) (key string, err error) {
	err = tx.QueryRow(`SELECT 'tree:' || tree FROM daemon_resources WHERE daemon_no = ? AND resource_id = ? AND absent = 0 AND tree <> ''`,
		daemonNo, resourceID).Scan(&key)
	return key, store.NoRowIsZero(err)
}

// selectUnkept goes by the reports of copies that this server has had neither made nor scrubbed.
func selectUnkept(tx store.Reader, metSince time.Time) ([]Unkept, error) {
	return store.All(tx, func(row *store.Row) (u Unkept, err error) {
		err = row.Scan(&u.Daemon, &u.Name, &u.Copies, &u.Since)
		return u, err
	}, `SELECT d.id, d.name, count(*), d.created_at FROM daemons d CROSS JOIN archive_copies c USING (daemon_no)
		WHERE d.forgotten_at IS NULL AND d.created_at > ? AND NOT EXISTS (SELECT 1 FROM archive_policies WHERE enabled)
			AND c.report IS NOT NULL AND coalesce(c.scrubbed_at, 0) < d.created_at
			AND NOT EXISTS (SELECT 1 FROM daemon_commands k WHERE k.daemon_no = d.daemon_no AND k.kind IN (?, ?))
		GROUP BY d.daemon_no`, metSince, int64(archive.ExecuteStep), int64(archive.ScrubCopies))
}
