package copies

import (
	"path"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

func selectClaimsWithoutPath(tx store.Reader) ([]Claim, error) {
	return store.All(tx, scanClaim, selectClaim+` WHERE m.source_dir = '' ORDER BY +m.rowid`)
}

// selectPastWriters reads them by copy, in the order of their first jobs. Repairs and restores do not count.
func selectPastWriters(tx store.Reader) (map[Location][]pastWriter, error) {
	all := map[Location][]pastWriter{}
	return all, store.Each(tx, func(row *store.Row) error {
		var w pastWriter
		var at Location
		var root, dir, name string
		err := row.Scan(&w.daemonNo, &w.resource, &at.DaemonNo, &root, &dir, &name, &w.byPolicy)
		at.Path = path.Join(root, dir, name)
		if !archive.IsAsOf(w.resource) {
			all[at] = append(all[at], w)
		}
		return err
	}, `SELECT j.source_daemon_no, j.request ->> 'resource_id', j.target_daemon_no, coalesce(j.request ->> '$.destination.contentRootId', ''),
			coalesce(j.request ->> '$.destination.relativeDir', ''), j.title,
			max(EXISTS (SELECT 1 FROM archive_policies p CROSS JOIN archive_batches b USING (batch_no)
				WHERE b.id = unhex(j.request ->> '$.origin.policy', '-') AND p.rule ->> 'source' = j.request ->> 'source'))
		FROM archive_jobs j
		WHERE j.`+jobsql.Transfer+` AND j.placeholder = 0 AND (j.committed = 1 OR j.`+jobsql.OpenOrCompleted+`)
			AND j.source_daemon_no IS NOT NULL AND j.target_daemon_no IS NOT NULL
			AND j.request ->> 'resource_id' LIKE 'tree:%' AND j.request -> 'mend' IS NULL
		GROUP BY 1, 2, 3, 4, 5, 6 ORDER BY min(j.job_no)`)
}

// selectCreator is the folder at a daemon that a job has made the whole copy from; "" if there is none.
func selectCreator(tx store.Reader, sourceNo int64, copied place) (id string, err error) {
	err = tx.QueryRow(`SELECT origin_resource FROM archive_copies WHERE daemon_no = ? AND resource_id = ? AND origin_daemon_no = ?`,
		copied.daemonNo, copied.resource, sourceNo).Scan(&id)
	return id, store.NoRowIsZero(err)
}

// selectAdopters reads the folders that policies took for sources of a copy, the most similar first. It leaves out those with a more
// similar copy in another root.
func selectAdopters(tx store.Reader, sourceNo int64, copied place) ([]string, error) {
	return store.Column[string](tx, `SELECT c.resource_id FROM archive_comparisons c INDEXED BY archive_comparisons_by_copy
		WHERE c.copy_daemon_no = ? AND c.copy_resource_id = ? AND c.daemon_no = ? AND c.policy_no <> 0
			AND c.difference ->> 'adopted' AND c.difference -> 'renamed' IS NULL
			AND NOT EXISTS (SELECT 1 FROM archive_comparisons o WHERE o.daemon_no = c.daemon_no AND o.resource_id = c.resource_id
				AND o.copy_daemon_no = c.copy_daemon_no AND o.policy_no = c.policy_no AND o.difference ->> 'same' > coalesce(c.difference ->> 'same', 0))
		GROUP BY c.resource_id ORDER BY max(c.difference ->> 'same') DESC`, copied.daemonNo, copied.resource, sourceNo)
}

// splitHistory gives a history without a source path to each of the paths.
func splitHistory(tx *store.Tx, c Claim, paths []string) error {
	const old = ` FROM archive_mirrors WHERE daemon_no = ?1 AND path = ?2 AND source_daemon_no = ?3 AND source_dir = ''`
	if len(paths) == 0 {
		return nil
	}
	for _, p := range paths {
		if err := exec(tx, `INSERT OR IGNORE INTO archive_mirrors (daemon_no, path, source_daemon_no, revision, disks, paths, source_dir)
			SELECT daemon_no, path, source_daemon_no, revision, disks, paths, ?4`+old, c.Copy.DaemonNo, c.Copy.Path, c.Source.DaemonNo, path.Dir(p)); err != nil {
			return err
		}
	}
	return exec(tx, `DELETE`+old, c.Copy.DaemonNo, c.Copy.Path, c.Source.DaemonNo)
}

// renewContestedComparisons has those made again that may have used the history of another folder.
func renewContestedComparisons(tx *store.Tx, copied place) error {
	const ofCopy = ` WHERE copy_daemon_no = ?1 AND copy_resource_id = ?2`
	return exec(tx, `UPDATE archive_comparisons SET copy_state = ''`+ofCopy+`
		AND (SELECT count(DISTINCT resource_id) FROM archive_comparisons`+ofCopy+`) > 1`, copied.daemonNo, copied.resource)
}
