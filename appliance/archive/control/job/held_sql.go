package job

import (
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/held"
	"signalbox/store"
)

// SQLOnHold is true of a row of archive_jobs that is held after a restore. The hold ends by itself when the job is being taken
// back, or when its daemon turns out to have removed the source: the retention then begins anew. A job in MANUAL, as when
// its daemons report that they went on with it after the backup, can neither run nor be skipped; resuming it brings the hold back.
const SQLOnHold = `(` + jobsql.Open + ` AND NOT ` + jobsql.Manual + ` AND held_at IS NOT NULL AND restore = 0 AND outcome = 0
	AND (committed = 0 OR retain_until <= held_at) IS TRUE)`

func holdJobs(tx *store.Tx) error {
	return tx.Do(`UPDATE archive_jobs SET held_at = ? WHERE `+jobsql.Open+` AND `+jobsql.Evict, tx.Now())
}

func releaseJob(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE archive_jobs SET held_at = NULL WHERE job_no = ?`, no)
}

func jobOnHold(tx store.Reader, no int64) (on bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_jobs WHERE job_no = ? AND `+SQLOnHold+`)`, no)
}

func selectHeldJobs(tx store.Reader) ([]held.Item, error) {
	return store.All(tx, func(row *store.Row) (held.Item, error) {
		var committed bool
		var daemon string
		it := held.Item{Kind: held.Eviction}
		err := row.Scan(&it.No, &it.ID, &it.Name, &committed, &daemon, &it.DueAt)
		if it.Detail = "at " + daemon + "; skipping cancels the job"; committed {
			it.Kind, it.Detail = held.Purge, "at "+daemon+"; skipping restores what is still in the trash"
		}
		return it, err
	}, `SELECT job_no, id, title, committed, coalesce((SELECT name FROM daemons WHERE daemon_no = source_daemon_no), ''),
			coalesce(retain_until, created_at)
		FROM archive_jobs WHERE `+jobsql.Open+` AND `+SQLOnHold)
}
