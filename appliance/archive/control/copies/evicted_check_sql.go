package copies

import (
	"cmp"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// outdatedTree is the copy_state of a row that is to be checked whatever its folder has.
const outdatedTree = "outdated"

const (
	// sqlChecks are those of the evictions that have stored their files, and that no backup keeps.
	sqlChecks = `FROM archive_evicted_checks k CROSS JOIN archive_evicted_files f ON f.job_no = k.job_no AND f.part = 0
		CROSS JOIN archive_jobs j ON j.job_no = k.job_no
		LEFT JOIN daemon_resources r ON r.daemon_no = k.daemon_no AND r.resource_id = k.resource_id AND r.absent = 0
	WHERE ` + sqlReleased + ` AND NOT ` + sqlIntoBackup + ` AND k.daemon_no NOT IN (SELECT daemon_no FROM daemons d WHERE ` + sqlOnlyBackups + `)`

	sqlWatched = `EXISTS (SELECT 1 FROM archive_given_up g WHERE g.job_no = k.job_no)`
	sqlPending = `substr(k.copy_state, 1, 64) <> coalesce(r.tree, '')` // earlier releases stored more behind the fingerprint
	sqlAlerts  = `length(k.missing) > length(k.dismissed)`
	// sqlDue: its folder has changed, or another that may have the missing files.
	sqlDue = `(` + sqlPending + ` OR ` + sqlAlerts + ` AND EXISTS (SELECT 1 FROM daemon_resources o
		WHERE o.daemon_no = k.daemon_no AND o.changed_query >= k.search_from AND o.absent = 0 AND o.tree <> ''))`
)

func queryEvictedChecks(tx store.Reader, and string, args ...any) ([]evictedCheck, error) {
	return store.All(tx, func(row *store.Row) (e evictedCheck, err error) {
		err = row.Scan(&e.rowID, &e.jobNo, &e.source.daemonNo, &e.source.resource, &e.name, &e.copy.daemonNo, &e.copy.resource, &e.tree,
			&e.isPending, &e.alerts, &e.watched, &e.searchFrom)
		return e, err
	}, `SELECT k.rowid, f.job_no, f.daemon_no, f.resource_id, j.title, k.daemon_no, k.resource_id, coalesce(r.tree, ''),
			`+sqlPending+`, `+sqlAlerts+`, `+sqlWatched+`, coalesce(k.search_from, 0) `+sqlChecks+` AND `+and, args...)
}

// selectEvictedChecks reads those whose files are expected at a place.
func selectEvictedChecks(tx store.Reader, at place) ([]evictedCheck, error) {
	return queryEvictedChecks(tx, `k.daemon_no = ? AND k.resource_id = ? ORDER BY k.rowid`, at.daemonNo, at.resource)
}

// selectDueChecks reads one for each folder.
func selectDueChecks(tx store.Reader, daemonNo int64) ([]evictedCheck, error) {
	list, err := queryEvictedChecks(tx, `k.daemon_no = ? AND `+sqlDue+` ORDER BY k.resource_id, `+sqlAlerts+` DESC, k.search_from`, daemonNo)
	return slices.CompactFunc(list, func(a, b evictedCheck) bool { return a.copy == b.copy }), err
}

// selectDaemonsToCheck reads the online ones that have due checks.
func selectDaemonsToCheck(tx store.Reader) ([]archive.DaemonRef, error) {
	return selectOnline(tx, `daemon_no IN (SELECT k.daemon_no `+sqlChecks+` AND `+sqlDue+`)`)
}

// selectWatchedChecks reads those that a policy reports on. It leaves out an eviction if one of its folders has been evicted from
// since: its checks no longer cover all files.
func selectWatchedChecks(tx store.Reader) ([]evictedCheck, error) {
	return queryEvictedChecks(tx, sqlWatched+` AND NOT EXISTS (SELECT 1 FROM archive_evicted_checks m
		CROSS JOIN archive_evicted_files o USING (daemon_no, resource_id) CROSS JOIN archive_jobs j ON j.job_no = o.job_no
		WHERE m.job_no = k.job_no AND o.job_no > k.job_no AND `+sqlReleased+`)`)
}

func selectShareList(tx store.Reader, e evictedCheck, column string) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT `+column+` FROM archive_evicted_checks WHERE rowid = ?`, e.rowID)
}

func selectShare(tx store.Reader, e evictedCheck) (s share, err error) {
	for column, list := range map[string]*[]folder.File{"share": &s.files, "missing": &s.missing, "dismissed": &s.dismissed, "edits": &s.edits} {
		files, failure := selectShareList(tx, e, column)
		*list, err = files, cmp.Or(err, failure)
	}
	return s, err
}

// insertFirstCheck expects the files of an eviction in the copy that it has verified.
func insertFirstCheck(tx *store.Tx, jobNo int64, kept *pb.ResourceRef) error {
	return tx.Do(`INSERT INTO archive_evicted_checks (job_no, daemon_no, resource_id, copy_state, missing, dismissed)
		SELECT job_no, target_daemon_no, ?2, ?3, x'', x'' FROM archive_jobs
		WHERE job_no = ?1 AND target_daemon_no IS NOT NULL AND NOT EXISTS (SELECT 1 FROM archive_evicted_checks WHERE job_no = ?1)`,
		jobNo, kept.GetResourceId(), kept.GetIdentity().GetTreeFingerprint())
}

func insertShare(tx *store.Tx, key shareKey, s *share, searchFrom int64) error {
	return tx.Do(`INSERT INTO archive_evicted_checks (job_no, daemon_no, resource_id, copy_state, search_from, share, missing, dismissed, edits)
		VALUES (?, ?, ?, ?, ?, nullif(?, x''), coalesce(?, x''), coalesce(?, x''), coalesce(?, x''))`,
		key.jobNo, key.at.daemonNo, key.at.resource, key.tree, searchFrom, folder.Encode(s.files), folder.Encode(s.missing),
		folder.Encode(s.dismissed), folder.Encode(s.edits))
}

// deleteEvictedChecks deletes those that selectEvictedChecks reads.
func deleteEvictedChecks(tx *store.Tx, at place) error {
	return tx.Do(`DELETE FROM archive_evicted_checks WHERE rowid IN (SELECT k.rowid `+sqlChecks+` AND k.daemon_no = ? AND k.resource_id = ?)`,
		at.daemonNo, at.resource)
}

// renewRestoredChecks is for an eviction whose missing files may be back at their source.
func renewRestoredChecks(tx *store.Tx, jobNo int64) error {
	return tx.Do(`UPDATE archive_evicted_checks SET copy_state = ? WHERE job_no = ? AND length(missing) > 0`, outdatedTree, jobNo)
}

// dismissEvicted accepts the loss of the evicted files that are missing from the absent copies of some content.
func dismissEvicted(tx *store.Tx, key string) error {
	return tx.Do(`UPDATE archive_evicted_checks SET dismissed = missing
		WHERE (daemon_no, resource_id) IN (SELECT daemon_no, resource_id FROM archive_absences WHERE content = ? AND state <> 'unconfirmed')`, key)
}

// DismissReported is for a policy that stops reporting on the evictions of a key, or on all for "". The files that are missing now
// raise no alert afterwards. The others stay expected.
func DismissReported(tx *store.Tx, policyNo int64, key string) error {
	return tx.Do(`UPDATE archive_evicted_checks SET dismissed = missing
		WHERE job_no IN (SELECT job_no FROM archive_given_up WHERE batch_no = ? AND ? IN ('', content))`, policyNo, key)
}

func selectWatchedLosses(tx store.Reader) ([]evictedCheck, error) {
	return queryEvictedChecks(tx, sqlWatched+` AND length(k.missing) > 0`)
}

// selectFoldersOf reads those of a daemon, the last changed first.
func selectFoldersOf(tx store.Reader, daemonNo int64) ([]*listedFolder, error) {
	return selectFolders(tx, `r.daemon_no = ? ORDER BY r.changed_query DESC`, daemonNo)
}
