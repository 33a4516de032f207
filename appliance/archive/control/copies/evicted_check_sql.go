package copies

import (
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// selectEvictedChecks reads the evictions to a copy that have stored their files, and that no policy checks.
func selectEvictedChecks(tx store.Reader, at place) ([]evictedCheck, error) {
	list, err := store.All(tx, func(row *store.Row) (e evictedCheck, err error) {
		var stored []byte
		if err := row.Scan(&e.jobNo, &e.source.daemonNo, &e.source.resource, &e.name, &stored, &e.copyState, &e.alerts); err != nil {
			return e, err
		}
		def := &pb.JobDefinition{}
		_, err = archive.ReadStored(stored, def)
		e.copy = place{at.daemonNo, def.GetEviction().GetTargetCommit().GetResource().GetResourceId()}
		return e, err
	}, `SELECT f.job_no, f.daemon_no, f.resource_id, j.title, j.definition, coalesce(k.copy_state, ''),
			coalesce(length(k.missing) > length(k.dismissed), 0)
		FROM archive_evicted_files f CROSS JOIN archive_jobs j ON j.job_no = f.job_no LEFT JOIN archive_evicted_checks k ON k.job_no = f.job_no
		WHERE f.part = 0 AND `+sqlReleased+` AND j.target_daemon_no = ? AND instr(j.definition, ?) > 0
			AND NOT EXISTS (SELECT 1 FROM archive_given_up g WHERE g.job_no = f.job_no)`, at.daemonNo, []byte(at.resource))
	// A definition also has the ID of its source.
	return slices.DeleteFunc(list, func(e evictedCheck) bool { return e.copy != at }), err
}

// selectChangedKeepers reads the listed folders that have an absence, or another fingerprint than at their last check.
func selectChangedKeepers(tx store.Reader) ([]place, error) {
	return store.All(tx, func(row *store.Row) (p place, err error) {
		err = row.Scan(&p.daemonNo, &p.resource)
		return p, err
	}, `SELECT daemon_no, resource_id FROM archive_absences CROSS JOIN daemon_resources r USING (daemon_no, resource_id)
			WHERE r.absent = 0 AND r.tree <> ''
		UNION SELECT daemon_no, resource_id FROM archive_evicted_checks k CROSS JOIN daemon_resources r USING (daemon_no, resource_id)
			WHERE r.absent = 0 AND instr(k.copy_state, r.tree) = 0`)
}

// selectWatchedAt reports an eviction to a daemon that a policy checks.
func selectWatchedAt(tx store.Reader, jobNo, daemonNo int64) (watched bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_given_up CROSS JOIN archive_jobs j USING (job_no)
		WHERE job_no = ? AND j.target_daemon_no = ?)`, jobNo, daemonNo).Scan(&watched)
	return watched, err
}

func selectDismissedFiles(tx store.Reader, jobNo int64) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT dismissed FROM archive_evicted_checks WHERE job_no = ?`, jobNo)
}

// putEvictedCheck stores the outcome of a check. The dismissed files must be among the missing ones.
func putEvictedCheck(tx *store.Tx, jobNo int64, at place, copyState string, missing, dismissed []folder.File) error {
	return exec(tx, `INSERT OR REPLACE INTO archive_evicted_checks (job_no, daemon_no, resource_id, copy_state, missing, dismissed)
		SELECT job_no, ?2, ?3, ?4, coalesce(?5, x''), coalesce(?6, x'') FROM archive_jobs WHERE job_no = ?1`,
		jobNo, at.daemonNo, at.resource, copyState, folder.Encode(missing), folder.Encode(dismissed))
}

func dismissMissingFiles(tx *store.Tx, at place) error {
	return exec(tx, `UPDATE archive_evicted_checks SET dismissed = missing WHERE daemon_no = ? AND resource_id = ?`, at.daemonNo, at.resource)
}
