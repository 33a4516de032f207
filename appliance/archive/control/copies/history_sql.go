package copies

import (
	"cmp"
	"path"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

func selectMirror(tx store.Reader, m *Mirror) (err error) {
	var disks string
	var paths []byte
	m.Adopted, err = store.Found(tx.QueryRow(`SELECT revision, disks, paths FROM archive_mirrors
		WHERE daemon_no = ? AND path = ? AND source_daemon_no = ? AND source_dir = ?`,
		m.Copy.DaemonNo, m.Copy.Path, m.Source.DaemonNo, path.Dir(m.Source.Path)).Scan(&m.revision, &disks, &paths))
	m.Mirrored = folder.ParsePathSet(paths)
	if disks != "" {
		m.Disks = strings.Split(disks, "\n")
	}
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

// selectMirrorSources lists the folders that have written to a copy, as far as their places are known.
func selectMirrorSources(tx store.Reader, at Location) ([]Location, error) {
	return store.All(tx, func(row *store.Row) (source Location, err error) {
		var dir string
		err = row.Scan(&source.DaemonNo, &dir)
		source.Path = path.Join(dir, path.Base(at.Path))
		return source, err
	}, `SELECT source_daemon_no, source_dir FROM archive_mirrors WHERE daemon_no = ? AND path = ? AND source_dir <> ''`, at.DaemonNo, at.Path)
}

func selectAnyMirror(tx store.Reader, at Location, sourceNo int64) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_mirrors WHERE daemon_no = ? AND path = ? AND source_daemon_no = ?)`,
		at.DaemonNo, at.Path, sourceNo).Scan(&found)
	return found, err
}

func putMirror(tx *store.Tx, m *Mirror, disks string) (bool, error) {
	res, err := tx.Exec(`INSERT INTO archive_mirrors (daemon_no, path, source_daemon_no, revision, disks, paths, source_dir)
		VALUES (?1, ?2, ?3, ?4 + 1, ?5, coalesce(?6, x''), ?7)
		ON CONFLICT DO UPDATE SET revision = ?4 + 1, disks = ?5, paths = excluded.paths WHERE revision = ?4`,
		m.Copy.DaemonNo, m.Copy.Path, m.Source.DaemonNo, m.revision, disks, m.Mirrored.Bytes(), path.Dir(m.Source.Path))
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

// moveFolder gives what is known of a copy to the name that a job has renamed it to.
func moveFolder(tx *store.Tx, from, to place, fromPath, toPath string) error {
	for _, s := range []struct {
		query string
		args  []any
	}{
		{`INSERT OR REPLACE INTO archive_copies (daemon_no, resource_id, whole_at, verified_job_no, origin_daemon_no, origin_resource, linked,
				source_attributes)
			SELECT daemon_no, ?, whole_at, verified_job_no, origin_daemon_no, origin_resource, linked, source_attributes FROM archive_copies
			WHERE daemon_no = ? AND resource_id = ?`, []any{to.resource, from.daemonNo, from.resource}},
		{`UPDATE OR REPLACE archive_mirrors SET path = ? WHERE daemon_no = ? AND path = ?`, []any{toPath, from.daemonNo, fromPath}},
		{`UPDATE OR REPLACE archive_restored_mirrors SET path = ? WHERE daemon_no = ? AND path = ?`, []any{toPath, from.daemonNo, fromPath}},
		{`UPDATE archive_evicted_checks SET resource_id = ? WHERE daemon_no = ? AND resource_id = ?`, []any{to.resource, from.daemonNo, from.resource}},
		{`UPDATE archive_held_versions SET resource_id = ? WHERE daemon_no = ? AND resource_id = ?`, []any{to.resource, from.daemonNo, from.resource}},
		{`INSERT OR IGNORE INTO archive_mixed_copies (daemon_no, path, sources) SELECT daemon_no, ?, sources FROM archive_mixed_copies
			WHERE daemon_no = ? AND path = ?`, []any{toPath, from.daemonNo, fromPath}},
		{`DELETE FROM archive_comparisons WHERE copy_daemon_no = ? AND copy_resource_id = ?`, []any{from.daemonNo, from.resource}},
		{`DELETE FROM archive_copies WHERE daemon_no = ? AND resource_id = ?`, []any{from.daemonNo, from.resource}},
	} {
		if err := exec(tx, s.query, s.args...); err != nil {
			return err
		}
	}
	return markGone(tx, from)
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

// selectKeeper completes a keeper, and returns the daemon that it is a copy of; 0 if none is known.
func selectKeeper(tx store.Reader, k *Keeper) (sourceNo int64, err error) {
	var policySource int64
	err = tx.QueryRow(`SELECT coalesce((SELECT daemon_no FROM archive_comparisons c WHERE copy_daemon_no = ?1 AND copy_resource_id = ?4 AND policy_no <> 0
				AND difference ->> 'adopted'
				ORDER BY (SELECT min(m.rowid) FROM archive_mirrors m WHERE m.daemon_no = ?1 AND m.path = ?2 AND m.source_daemon_no = c.daemon_no)
					NULLS LAST, compared_at DESC LIMIT 1), 0),
			coalesce((SELECT source_daemon_no FROM archive_mirrors WHERE daemon_no = ?1 AND path = ?2 ORDER BY rowid DESC LIMIT 1), 0),
			EXISTS (SELECT 1 FROM daemon_capabilities WHERE daemon_no = ?1 AND name = ?3)`,
		k.Daemon.No, FolderPath(k.Summary), archive.CapVersions, k.ResourceID()).Scan(&policySource, &sourceNo, &k.KeepsVersions)
	k.ofPolicy = policySource != 0
	return cmp.Or(policySource, sourceNo), err
}
