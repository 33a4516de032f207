package copies

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// sqlChecks are those of the evictions that have stored their files, and that no backup keeps.
const sqlChecks = `FROM archive_evicted_checks k CROSS JOIN archive_evicted_files f ON f.job_no = k.job_no AND f.part = 0
		CROSS JOIN archive_jobs j ON j.job_no = k.job_no
	WHERE ` + sqlReleased + ` AND NOT ` + sqlIntoBackup

const sqlWatched = `EXISTS (SELECT 1 FROM archive_given_up g WHERE g.job_no = k.job_no)`

const sqlSearchNone = `9223372036854775807`

func queryEvictedChecks(tx store.Reader, and string, args ...any) ([]evictedCheck, error) {
	return store.All(tx, func(row *store.Row) (e evictedCheck, err error) {
		err = row.Scan(&e.jobNo, &e.source.daemonNo, &e.source.resource, &e.name, &e.copy.daemonNo, &e.copy.resource, &e.copyState,
			&e.alerts, &e.searchFrom, &e.isFirst, &e.watched)
		return e, err
	}, `SELECT f.job_no, f.daemon_no, f.resource_id, j.title, k.daemon_no, k.resource_id, k.copy_state,
			length(k.missing) > length(k.dismissed), coalesce(k.search_from, `+sqlSearchNone+`), k.is_first, `+sqlWatched+` `+sqlChecks+` AND `+and, args...)
}

// selectEvictedChecks reads those whose files are expected at a place.
func selectEvictedChecks(tx store.Reader, at place) ([]evictedCheck, error) {
	return queryEvictedChecks(tx, `k.daemon_no = ? AND k.resource_id = ?`, at.daemonNo, at.resource)
}

// selectChangedChecks reads those of listed folders that have an absence, or another fingerprint than at their last check.
func selectChangedChecks(tx store.Reader) ([]evictedCheck, error) {
	return queryEvictedChecks(tx, `EXISTS (SELECT 1 FROM daemon_resources r
		WHERE r.daemon_no = k.daemon_no AND r.resource_id = k.resource_id AND r.absent = 0 AND r.tree <> ''
			AND (instr(k.copy_state, r.tree) = 0
				OR EXISTS (SELECT 1 FROM archive_absences a WHERE a.daemon_no = k.daemon_no AND a.resource_id = k.resource_id)))`)
}

// selectDueSearches reads those whose search has yet to end, or has new folders to look at.
func selectDueSearches(tx store.Reader) ([]evictedCheck, error) {
	return queryEvictedChecks(tx, `(k.search_from < 0 OR length(k.missing) > length(k.dismissed) AND EXISTS (SELECT 1 FROM daemon_resources r
		WHERE r.daemon_no = k.daemon_no AND r.absent = 0 AND r.tree <> '' AND r.changed_query >= k.search_from))`)
}

// selectChangedFolders reads a daemon's folders with that changed_query or a later one.
func selectChangedFolders(tx store.Reader, daemonNo, from int64) ([]candidate, error) {
	return store.All(tx, func(row *store.Row) (c candidate, err error) {
		c.listedFolder = &listedFolder{}
		var summary []byte
		if err = row.Scan(&c.daemon.No, &c.daemon.ID, &c.online, &summary, &c.changed); err == nil {
			c.summary, err = readSummary(summary)
		}
		return c, err
	}, `SELECT d.daemon_no, d.id, d.online, r.summary, r.changed_query FROM daemon_resources r CROSS JOIN daemons d USING (daemon_no)
		WHERE r.daemon_no = ? AND r.changed_query >= ? AND r.absent = 0 AND r.tree <> '' AND r.infohash_v1 = '' AND r.infohash_v2 = ''`,
		daemonNo, from)
}

func selectOnline(tx store.Reader, daemonNo int64) (d archive.DaemonRef, online bool, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT daemon_no, id, online FROM daemons WHERE daemon_no = ? AND forgotten_at IS NULL`,
		daemonNo).Scan(&d.No, &d.ID, &online))
	return d, online, err
}

// insertEvictedCheck expects the files of an eviction in the copy that it has verified.
func insertEvictedCheck(tx *store.Tx, jobNo int64, kept *pb.ResourceRef, isFirst bool) error {
	return exec(tx, `INSERT INTO archive_evicted_checks (job_no, daemon_no, resource_id, copy_state, missing, dismissed, is_first, search_from)
		SELECT job_no, target_daemon_no, ?2, ?3, x'', x'', ?4, iif(NOT ?4 OR EXISTS (SELECT 1 FROM daemon_resources
			WHERE daemon_no = target_daemon_no AND resource_id = ?2 AND absent = 0), NULL, -1)
		FROM archive_jobs WHERE job_no = ?1 AND target_daemon_no IS NOT NULL
			AND NOT EXISTS (SELECT 1 FROM archive_evicted_checks WHERE job_no = ?1)`,
		jobNo, kept.GetResourceId(), folderState(kept.GetIdentity(), 0, 0), isFirst)
}

// startSearches has the evicted files looked for that were expected in a folder which has left its place.
func startSearches(tx *store.Tx, at place) (some bool, err error) {
	res, err := tx.Exec(`UPDATE archive_evicted_checks SET search_from = -1
		WHERE daemon_no = ? AND resource_id = ? AND search_from IS NOT -1 AND copy_state <> ''`, at.daemonNo, at.resource)
	return err == nil && res.RowsAffected() > 0, err
}

// renewRestoredChecks is for an eviction whose missing files may be back at their source.
func renewRestoredChecks(tx *store.Tx, jobNo int64) error {
	return exec(tx, `UPDATE archive_evicted_checks SET copy_state = iif(copy_state = '', '', 'outdated'),
		search_from = iif(copy_state = '', -1, search_from) WHERE job_no = ? AND length(missing) > 0`, jobNo)
}

// selectWatchedChecks reads those that a policy reports on. It leaves out an eviction if one of its folders has been evicted from
// since: its checks no longer cover all files.
func selectWatchedChecks(tx store.Reader) ([]evictedCheck, error) {
	return queryEvictedChecks(tx, sqlWatched+` AND NOT EXISTS (SELECT 1 FROM archive_evicted_checks m
		CROSS JOIN archive_evicted_files o USING (daemon_no, resource_id) CROSS JOIN archive_jobs j ON j.job_no = o.job_no
		WHERE m.job_no = k.job_no AND o.job_no > k.job_no AND `+sqlReleased+`)`)
}

// sqlShareRows are several if files have come to a folder since its last check.
const sqlShareRows = `FROM archive_evicted_checks WHERE job_no = ? AND daemon_no = ? AND resource_id = ?`

func selectMissingFiles(tx store.Reader, e evictedCheck) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT missing `+sqlShareRows, e.jobNo, e.copy.daemonNo, e.copy.resource)
}

func selectDismissedFiles(tx store.Reader, e evictedCheck) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT dismissed `+sqlShareRows, e.jobNo, e.copy.daemonNo, e.copy.resource)
}

func selectEdits(tx store.Reader, e evictedCheck) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT edits `+sqlShareRows, e.jobNo, e.copy.daemonNo, e.copy.resource)
}

// selectShare reads the stored lists of a share.
func selectShare(tx store.Reader, s *share) (err error) {
	if s.missing, err = selectMissingFiles(tx, s.evictedCheck); err != nil {
		return err
	}
	if s.dismissed, err = selectDismissedFiles(tx, s.evictedCheck); err != nil {
		return err
	}
	if s.edits, err = selectEdits(tx, s.evictedCheck); err != nil {
		return err
	}
	s.files, err = queryEvicted(tx, `SELECT share `+sqlShareRows+` AND share IS NOT NULL`, s.jobNo, s.copy.daemonNo, s.copy.resource)
	s.whole = len(s.files) == 0
	return err
}

// DismissReported is for a policy that stops reporting on the evictions of a key, or on all for "". The files that are missing now
// raise no alert afterwards. The others stay expected.
func DismissReported(tx *store.Tx, policyNo int64, key string) error {
	return exec(tx, `UPDATE archive_evicted_checks SET dismissed = missing
		WHERE job_no IN (SELECT job_no FROM archive_given_up WHERE batch_no = ? AND ? IN ('', content))`, policyNo, key)
}

// deleteEvictedChecks deletes those that selectEvictedChecks reads.
func deleteEvictedChecks(tx *store.Tx, at place) error {
	return exec(tx, `DELETE FROM archive_evicted_checks WHERE rowid IN (SELECT k.rowid `+sqlChecks+` AND k.daemon_no = ? AND k.resource_id = ?)`,
		at.daemonNo, at.resource)
}

// insertOutcome stores the outcome of a check. The dismissed files must be among the missing ones.
func insertOutcome(tx *store.Tx, jobNo int64, o *outcome) error {
	var share any
	if !o.whole {
		share = folder.Encode(o.files)
	}
	return exec(tx, `INSERT INTO archive_evicted_checks (job_no, daemon_no, resource_id, copy_state, search_from, missing, dismissed, share, edits)
		VALUES (?, ?, ?, ?, nullif(?, `+sqlSearchNone+`), coalesce(?, x''), coalesce(?, x''), ?, coalesce(?, x''))`,
		jobNo, o.at.daemonNo, o.at.resource, o.state, o.searchFrom, folder.Encode(o.missing), folder.Encode(o.dismissed), share,
		folder.Encode(o.edits))
}

func dismissMissingFiles(tx *store.Tx, at place) error {
	return exec(tx, `UPDATE archive_evicted_checks SET dismissed = missing WHERE daemon_no = ? AND resource_id = ?`, at.daemonNo, at.resource)
}
