package copies

import (
	"path"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

func selectMirror(tx store.Reader, m *Mirror) (err error) {
	var paths []byte
	m.Adopted, err = store.Found(tx.QueryRow(`SELECT revision, paths FROM archive_mirrors
		WHERE daemon_no = ? AND path = ? AND source_daemon_no = ? AND source_dir = ?`,
		m.Copy.DaemonNo, m.Copy.Path, m.Source.DaemonNo, path.Dir(m.Source.Path)).Scan(&m.revision, &paths))
	m.Mirrored = folder.ParsePathSet(paths)
	return err
}

// BackupHistories reads what all backups remember of a folder, whether or not they still have it. Their copies have the folder's path.
func BackupHistories(tx store.Reader, source Location) ([]*folder.History, error) {
	return store.All(tx, func(row *store.Row) (*folder.History, error) {
		var paths []byte
		err := row.Scan(&paths)
		return &folder.History{Mirrored: folder.ParsePathSet(paths)}, err
	}, `SELECT m.paths FROM daemons d CROSS JOIN archive_mirrors m ON m.daemon_no = d.daemon_no
		WHERE m.path = ? AND m.source_daemon_no = ? AND m.source_dir = ?`, source.Path, source.DaemonNo, path.Dir(source.Path))
}

func selectAnyMirror(tx store.Reader, at Location, sourceNo int64) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_mirrors WHERE daemon_no = ? AND path = ? AND source_daemon_no = ?)`,
		at.DaemonNo, at.Path, sourceNo).Scan(&found)
	return found, err
}

func putMirror(tx *store.Tx, m *Mirror) (bool, error) {
	res, err := tx.Exec(`INSERT INTO archive_mirrors (daemon_no, path, source_daemon_no, revision, paths, source_dir)
		VALUES (?1, ?2, ?3, ?4 + 1, coalesce(?5, x''), ?6)
		ON CONFLICT DO UPDATE SET revision = ?4 + 1, paths = excluded.paths WHERE revision = ?4`,
		m.Copy.DaemonNo, m.Copy.Path, m.Source.DaemonNo, m.revision, m.Mirrored.Bytes(), path.Dir(m.Source.Path))
	return err == nil && res.RowsAffected() == 1, err
}

// selectEarlierJobs tells whether a job has made or filled a copy from a folder, and whether one has evicted that without listing the files
// at the time.
func selectEarlierJobs(tx store.Reader, source, copied place) (made, unlistedEviction bool, err error) {
	const fromSource = `j.source_daemon_no = ?1 AND j.request ->> 'resource_id' = ?2`
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_copies c LEFT JOIN archive_jobs j ON j.job_no = c.verified_job_no
			WHERE c.daemon_no = ?3 AND c.resource_id = ?4 AND (c.origin_daemon_no = ?1 AND c.origin_resource = ?2 OR `+fromSource+`))`,
		source.daemonNo, source.resource, copied.daemonNo, copied.resource).Scan(&made)
	if err != nil || !made {
		return false, false, err
	}
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_jobs j WHERE `+sqlReleased+` AND `+fromSource+`
			AND (instr(j.definition, ?3) = 0 OR NOT EXISTS (SELECT 1 FROM archive_evicted_files f WHERE f.job_no = j.job_no)))`,
		source.daemonNo, source.resource, []byte(archive.CapFolders)).Scan(&unlistedEviction)
	return made, unlistedEviction, err
}

// FilledFrom reports whether a job has made or updated a copy from a daemon. The folder's ID there changes with its name.
func FilledFrom(tx store.Reader, sourceNo, daemonNo int64, copyID string) (filled bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_copies c LEFT JOIN archive_jobs j ON j.job_no = c.verified_job_no
		WHERE c.daemon_no = ? AND c.resource_id = ? AND ? IN (c.origin_daemon_no, j.source_daemon_no))`, daemonNo, copyID, sourceNo).Scan(&filled)
	return filled, err
}

// sqlReleased selects the evictions, as j, that have released their files and were not restored.
const sqlReleased = `j.` + jobsql.Evict + ` AND j.committed = 1 AND NOT j.` + jobsql.Cancelled

// scanFiles appends a stored part to a list.
func scanFiles(row *store.Row, files []folder.File) ([]folder.File, error) {
	var part []byte
	if err := row.Scan(&part); err != nil {
		return nil, err
	}
	files, err := folder.Decode(files, part)
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "the files of an eviction cannot be read")
	}
	return files, nil
}

func queryEvicted(tx store.Reader, query string, args ...any) (files []folder.File, err error) {
	err = store.Each(tx, func(row *store.Row) (err error) {
		files, err = scanFiles(row, files)
		return err
	}, query, args...)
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
	if err := exec(tx, `DELETE FROM archive_evicted_files WHERE job_no = ? AND part >= ?`, jobNo, part); err != nil {
		return err
	}
	return exec(tx, `INSERT INTO archive_evicted_files (job_no, part, daemon_no, resource_id, files) VALUES (?, ?, ?, ?, ?)`,
		jobNo, part, daemonNo, resourceID, folder.Encode(files))
}

// noteWhole notes the latest reading that covers all files of a folder as it is listed.
func noteWhole(tx *store.Tx, p place, key string, files uint32) error {
	const latest = `max(iif(verified_key = ?3 AND verified_files >= ?4, verified_at, 0), iif(report_key = ?3, coalesce(scrubbed_at, 0), 0))`
	return exec(tx, `UPDATE archive_copies SET whole_at = `+latest+`, vacated_key = iif(vacated_key = ?3, '', vacated_key)
		WHERE daemon_no = ?1 AND resource_id = ?2 AND `+latest+` > coalesce(whole_at, 0)`,
		p.daemonNo, p.resource, key, int64(files))
}

// noteWholeJob does so for a transfer that has made the folder, or has read all that its source has.
func noteWholeJob(tx *store.Tx, p place, j *proven) error {
	return exec(tx, `UPDATE archive_copies SET whole_at = ? WHERE daemon_no = ? AND resource_id = ?
		AND (? OR EXISTS (SELECT 1 FROM archive_previews WHERE job_no = ? AND summary ->> 'reads_all'))`,
		j.verifiedAt, p.daemonNo, p.resource, !j.def.GetBaseline().GetBackendHasResource() && j.def.GetTree() != nil, j.no)
}
