package policy

import (
	"time"

	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

const sqlHeldChanges = `SELECT batch_no, resource_id, root_id, content, passed, why, held_at, approved FROM archive_held_changes`

func scanHeldChanges(tx store.Reader, query string, args ...any) (map[sourceResource]heldChange, error) {
	all := map[sourceResource]heldChange{}
	return all, store.Each(tx, func(row *store.Row) error {
		var (
			of sourceResource
			h  heldChange
		)
		err := row.Scan(&of.policyNo, &of.resourceID, &h.root, &h.content, &h.passed, &h.why, &h.since, &h.approved)
		all[of] = h
		return err
	}, query, args...)
}

func selectHeldChanges(tx store.Reader) (map[sourceResource]heldChange, error) {
	return scanHeldChanges(tx, sqlHeldChanges)
}

func selectHeldChange(tx store.Reader, of sourceResource) (heldChange, error) {
	found, err := scanHeldChanges(tx, sqlHeldChanges+` WHERE batch_no = ? AND resource_id = ?`, of.policyNo, of.resourceID)
	return found[of], err
}

// putHeldChange keeps an approval that was given since the plan was made.
func putHeldChange(tx *store.Tx, of sourceResource, h heldChange) error {
	_, err := tx.Exec(`INSERT INTO archive_held_changes (batch_no, resource_id, root_id, content, passed, why, held_at, approved)
		VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8) ON CONFLICT (batch_no, resource_id) DO UPDATE
		SET content = ?4, passed = ?5, why = ?6, held_at = ?7, approved = ?8 OR approved AND content = ?4`,
		of.policyNo, of.resourceID, h.root, h.content, h.passed, h.why, h.since, h.approved)
	return err
}

func deleteHeldChange(tx *store.Tx, of sourceResource) error {
	_, err := tx.Exec(`DELETE FROM archive_held_changes WHERE batch_no = ? AND resource_id = ?`, of.policyNo, of.resourceID)
	return err
}

func deleteHeldChanges(tx *store.Tx, policyNo int64) error {
	_, err := tx.Exec(`DELETE FROM archive_held_changes WHERE batch_no = ?`, policyNo)
	return err
}

// sqlGarbled counts the garbled files of the preview v.
const sqlGarbled = `(SELECT count(*) FROM archive_preview_files g INDEXED BY archive_preview_files_garbled
	WHERE g.preview_no = v.preview_no AND g.verdict = 'garbled')`

// selectPassedRefreshes adds a policy's refreshes of small folders or garbled files since a time. It counts as rewrittenFiles does.
func selectPassedRefreshes(tx store.Reader, p *Policy, since time.Time, all map[sourceState]passedRefresh) error {
	return store.Each(tx, func(row *store.Row) error {
		state := sourceState{sourceResource: sourceResource{policyNo: p.No}}
		var past passedRefresh
		err := row.Scan(&state.resourceID, &state.content, &past.at, &past.rewritten, &past.garbled)
		past.rewritten = max(past.rewritten, past.garbled)
		if _, isKnown := all[state]; !isKnown { // a later one is a copy that catches up
			all[state] = past
		}
		return err
	}, `SELECT i.request ->> 'resource_id', i.content, j.ended_at, (
			SELECT count(*) FILTER (WHERE f.change = 'changed' AND f.old_bytes IS NOT NULL AND (f.verdict <> 'revised' OR ?4 <> 0))
				+ min(count(*) FILTER (WHERE f.change = 'gone' AND f.old_bytes IS NOT NULL), count(*) FILTER (WHERE f.change = 'new'))
			FROM archive_preview_files f INDEXED BY archive_preview_files_changed
			WHERE f.preview_no = v.preview_no AND f.change <> '' AND instr(f.path, '/.git/') = 0), `+sqlGarbled+`
		FROM archive_batch_items i CROSS JOIN archive_jobs j ON j.job_no = i.job_no CROSS JOIN archive_previews v ON v.job_no = j.job_no
		WHERE i.batch_no = ?1 AND (i.ended_at IS NULL OR i.ended_at > ?2) AND i.request -> 'refresh' IS NOT NULL AND i.agreed -> 'approved' IS NULL
			AND j.`+jobsql.Completed+` AND (v.summary ->> '$.baseline.copy_files' <= ?3 OR `+sqlGarbled+` > 0)
		ORDER BY j.job_no`, p.No, since, fewFiles, p.Rule.RefreshLimit)
}
