package job

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// sqlInTrash selects the open evictions, as j, that have released their source.
const sqlInTrash = `j.` + jobsql.Open + ` AND j.` + jobsql.Evict + ` AND j.committed = 1`

// Lends reports whether a job lets a transfer from the daemon have its reservations there.
func Lends(tx store.Reader, jobNo, daemonNo int64) (lends bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_jobs j WHERE j.job_no = ? AND j.target_daemon_no = ? AND j.state = ? AND `+sqlInTrash+`)`,
		jobNo, daemonNo, int32(pb.JobState_JOB_STATE_WAITING)).Scan(&lends)
	return lends, err
}

// SharesFolder reports whether a job is a waiting eviction of this folder, and lets other such jobs have its reservations.
func SharesFolder(tx store.Reader, jobNo, sourceNo int64, resourceID string) (shares bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_jobs j WHERE j.job_no = ? AND j.source_daemon_no = ? AND j.request ->> 'resource_id' = ?
		AND j.state = ? AND j.restore = 0 AND instr(j.definition, ?) > 0 AND `+sqlInTrash+`)`,
		jobNo, sourceNo, resourceID, int32(pb.JobState_JOB_STATE_WAITING), []byte(archive.CapFolders)).Scan(&shares)
	return shares, err
}

// selectBorrower finds the transfer that holds a former reservation of this one at the daemon.
func selectBorrower(tx store.Reader, jobNo, daemonNo int64) (id uuid.UUID, found bool, err error) {
	found, err = store.Found(tx.QueryRow(`SELECT j.id FROM archive_reservations lent INDEXED BY archive_reservations_by_job
		CROSS JOIN archive_reservations held USING (daemon_no, kind, name) CROSS JOIN archive_jobs j ON j.job_no = held.job_no
		WHERE lent.job_no = ?1 AND lent.daemon_no = ?2 AND held.released_at IS NULL AND held.job_no <> ?1 AND NOT j.`+jobsql.Evict,
		jobNo, daemonNo).Scan(&id))
	return id, found, err
}

// selectLent returns the reservations that a job has borrowed, each with the number of its lender.
func selectLent(tx store.Reader, borrowerNo int64) ([]Reservation, error) {
	return store.All(tx, func(row *store.Row) (v Reservation, err error) {
		err = row.Scan(&v.JobNo, &v.DaemonNo, &v.Kind, &v.Name)
		return v, err
	}, `SELECT min(j.job_no), held.daemon_no, held.kind, held.name FROM archive_jobs j INDEXED BY archive_jobs_open
		CROSS JOIN archive_reservations lent ON lent.job_no = j.job_no AND lent.daemon_no = j.target_daemon_no
		CROSS JOIN archive_reservations held USING (daemon_no, kind, name)
		WHERE `+sqlInTrash+` AND j.job_no <> ?1 AND lent.released_at IS NOT NULL AND held.released_at IS NULL AND held.job_no = ?1
		GROUP BY 2, 3, 4`, borrowerNo)
}
