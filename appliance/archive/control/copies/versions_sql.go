package copies

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// selectUpdatedAt is when the last transfer into a keeper before a time was committed; zero if no such job is kept.
func selectUpdatedAt(tx store.Reader, k *Keeper, by time.Time) (at time.Time, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT e.stored_at FROM archive_jobs j CROSS JOIN archive_evidence e ON e.job_no = j.job_no AND e.step = ?
		WHERE j.`+jobsql.Transfer+` AND j.target_daemon_no = ? AND j.request -> 'mend' IS NULL AND e.stored_at <= ? AND instr(e.evidence, ?) > 0
		ORDER BY j.job_no DESC LIMIT 1`, int32(pb.JobStep_JOB_STEP_COMMIT), k.Daemon.No, by, []byte(k.ResourceID())).Scan(&at))
	return at, err
}
