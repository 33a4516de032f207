package copies

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// SQLByHand selects the jobs, as j, that no policy has made.
const SQLByHand = `(j.request ->> '$.origin.policy' IS NULL)`

const (
	sqlEvictedFolders = `SELECT f.job_no, f.daemon_no, f.resource_id, j.title FROM archive_evicted_files f CROSS JOIN archive_jobs j USING (job_no)
		WHERE f.part = 0`
	sqlEvictions = sqlEvictedFolders + ` AND ` + sqlReleased
)

func scanEviction(row *store.Row) (e eviction, err error) {
	err = row.Scan(&e.jobNo, &e.source.daemonNo, &e.source.resource, &e.name)
	return e, err
}

// selectEvictionsLeaving reads those of a daemon that have released their files, or are about to.
func selectEvictionsLeaving(tx store.Reader, daemonNo int64) ([]eviction, error) {
	return store.All(tx, scanEviction, sqlEvictedFolders+` AND f.daemon_no = ? AND (`+sqlReleased+` OR j.`+jobsql.Evict+` AND j.`+jobsql.Open+`)`, daemonNo)
}

func selectEvictionsFrom(tx store.Reader, source place) ([]eviction, error) {
	return store.All(tx, scanEviction, sqlEvictions+` AND f.daemon_no = ? AND f.resource_id = ?`, source.daemonNo, source.resource)
}

func selectEvictionsNamed(tx store.Reader, name string) ([]eviction, error) {
	return store.All(tx, scanEviction, sqlEvictions+` AND j.title = ?`, name)
}

// RestoredAfter reads the evicted files that later transfers have brought back to the folder of an eviction.
func RestoredAfter(tx store.Reader, daemonNo int64, resourceID string, jobNo int64) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT f.files FROM archive_evicted_files f CROSS JOIN archive_jobs j USING (job_no)
		WHERE f.daemon_no = ? AND f.resource_id = ? AND f.job_no > ? AND j.`+jobsql.Transfer+` AND NOT j.`+jobsql.Cancelled+` AND NOT `+jobsql.Undone,
		daemonNo, resourceID, jobNo)
}

// placeRestored gives the files that a transfer has stored to the folder that it has committed. Until then they count for none.
func placeRestored(tx *store.Tx, jobNo int64, at place) (found bool, err error) {
	res, err := tx.Exec(`UPDATE archive_evicted_files SET resource_id = ? WHERE job_no = ?`, at.resource, jobNo)
	return err == nil && res.RowsAffected() > 0, err
}

// watchEviction has policies go on checking the files that a user has evicted: those that select the folder, or keep its copy.
func watchEviction(tx *store.Tx, jobNo int64, def *pb.JobDefinition) error {
	copyID := def.GetEviction().GetTargetCommit().GetResource().GetResourceId()
	return tx.Do(`INSERT OR IGNORE INTO archive_given_up (batch_no, content, job_no)
		SELECT p.batch_no, ?2, ?1 FROM archive_evicted_files f CROSS JOIN daemons d USING (daemon_no)
			CROSS JOIN archive_policies p ON d.id = unhex(p.rule ->> 'source', '-')
		WHERE f.job_no = ?1 AND f.part = 0 AND NOT EXISTS (SELECT 1 FROM archive_given_up WHERE job_no = ?1)
			AND (EXISTS (SELECT 1 FROM archive_policy_content k WHERE k.batch_no = p.batch_no AND k.resource_id = f.resource_id)
				OR EXISTS (SELECT 1 FROM archive_jobs j CROSS JOIN archive_comparisons m ON m.copy_daemon_no = j.target_daemon_no
					WHERE j.job_no = ?1 AND m.copy_resource_id = ?3 AND m.policy_no = p.batch_no AND m.difference ->> 'adopted'))`,
		jobNo, KeyOf(def.GetSource().GetIdentity()), copyID)
}

func unwatchEviction(tx *store.Tx, jobNo int64) error {
	if err := tx.Do(`DELETE FROM archive_given_up WHERE job_no = ?`, jobNo); err != nil {
		return err
	}
	return tx.Do(`DELETE FROM archive_comparisons WHERE job_no = ?`, jobNo)
}

// selectEvictedKey reads the key by which policies check an eviction.
func selectEvictedKey(tx store.Reader, jobNo int64) (key string, err error) {
	return store.Scalar[string](tx, `SELECT content FROM archive_given_up WHERE job_no = ?`, jobNo)
}

// sqlReleased selects the evictions, as j, that have released their files and were not restored.
const sqlReleased = `j.` + jobsql.Evict + ` AND j.committed = 1 AND NOT j.` + jobsql.Cancelled

// DecodeFiles appends a stored part of the files of an eviction to a list.
func DecodeFiles(files []folder.File, part []byte) ([]folder.File, error) {
	files, err := folder.Decode(files, part)
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "the files of an eviction cannot be read")
	}
	return files, nil
}

// QueryFiles joins the parts that a query selects, in their stored order.
func QueryFiles(tx store.Reader, query string, args ...any) (files []folder.File, err error) {
	err = store.Each(tx, func(row *store.Row) (err error) {
		var part []byte
		if err = row.Scan(&part); err == nil {
			files, err = DecodeFiles(files, part)
		}
		return err
	}, query, args...)
	return files, err
}

// queryEvicted sorts them by path.
func queryEvicted(tx store.Reader, query string, args ...any) ([]folder.File, error) {
	files, err := QueryFiles(tx, query, args...)
	folder.Sort(files)
	return files, err
}

// EvictedBy reads what the eviction of a folder releases, sorted by path; nothing for a torrent, or a job of an earlier version.
func EvictedBy(tx store.Reader, jobNo int64) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT files FROM archive_evicted_files WHERE job_no = ? ORDER BY part`, jobNo)
}

// StoreEvicted stores one of the EvictedParts. The first replaces what an earlier preflight of the job has stored.
// A transfer stores the evicted files that it brings back, without a resourceID.
func StoreEvicted(tx *store.Tx, jobNo int64, part int, daemonNo int64, resourceID string, files []folder.File) error {
	if err := tx.Do(`DELETE FROM archive_evicted_files WHERE job_no = ? AND part >= ?`, jobNo, part); err != nil {
		return err
	}
	return tx.Do(`INSERT INTO archive_evicted_files (job_no, part, daemon_no, resource_id, files) VALUES (?, ?, ?, ?, ?)`,
		jobNo, part, daemonNo, resourceID, folder.Encode(files))
}
