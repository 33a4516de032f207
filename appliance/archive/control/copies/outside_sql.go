package copies

import (
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// selectChangedByJob looks for the jobs that can take the source's files from a copy: an eviction there or a transfer from elsewhere
// since the last comparison, or the undo of the last transfer.
func selectChangedByJob(tx store.Reader, d dueComparison) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_jobs j WHERE j.title = ?1 AND coalesce(j.ended_at, ?4) >= ?4
				AND (j.`+jobsql.Evict+` AND j.source_daemon_no = ?2 OR j.`+jobsql.Transfer+` AND j.target_daemon_no = ?2 AND j.source_daemon_no <> ?3))
			OR coalesce((SELECT `+jobsql.Undone+` FROM archive_jobs j WHERE j.title = ?1 AND j.`+jobsql.Transfer+` AND j.target_daemon_no = ?2
				AND j.committed = 1 ORDER BY j.job_no DESC LIMIT 1), 0)`,
		inventory.NameOf(d.copy.summary), d.CopyDaemonNo, d.DaemonNo, d.last.ComparedAt).Scan(&found)
	return found, err
}

// selectTransferSince reports a transfer into a copy that is open, or has ended since the last comparison.
func selectTransferSince(tx store.Reader, d dueComparison) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_jobs WHERE title = ?1 AND coalesce(ended_at, ?3) >= ?3
		AND `+jobsql.Transfer+` AND target_daemon_no = ?2)`, inventory.NameOf(d.copy.summary), d.CopyDaemonNo, d.last.ComparedAt).Scan(&found)
	return found, err
}
