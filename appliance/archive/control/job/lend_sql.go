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

// lends reports whether a job lets a transfer from the daemon have its reservations there.
func lends(tx store.Reader, jobNo, daemonNo int64) (yes bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_jobs j WHERE j.job_no = ? AND j.target_daemon_no = ? AND j.state = ? AND `+sqlInTrash+`)`,
		jobNo, daemonNo, int32(pb.JobState_JOB_STATE_WAITING))
}

// sqlProvenByFile selects the evictions, as j, whose purge is proven file by file. One of release 0.3.0 is, once its files are listed and
// both daemons are upgraded. ?1 is archive.CapFolders.
const sqlProvenByFile = `(instr(j.definition, CAST(?1 AS BLOB)) > 0 OR EXISTS (SELECT 1 FROM archive_evicted_files f WHERE f.job_no = j.job_no)
	AND (SELECT count(*) FROM daemon_capabilities c WHERE c.daemon_no IN (j.source_daemon_no, j.target_daemon_no) AND c.name = ?1) = 2)`

func selectProvenByFile(tx store.Reader, jobNo int64) (proven bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_jobs j WHERE j.job_no = ?2 AND `+sqlProvenByFile+`)`, archive.CapFolders, jobNo)
}

// SharesFolder reports whether a job is a waiting eviction of this folder, and lets other such jobs have its reservations.
func SharesFolder(tx store.Reader, jobNo, sourceNo int64, resourceID string) (shares bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_jobs j WHERE j.job_no = ?2 AND j.source_daemon_no = ?3 AND j.request ->> 'resource_id' = ?4
		AND j.state = ?5 AND j.restore = 0 AND `+sqlProvenByFile+` AND `+sqlInTrash+`)`,
		archive.CapFolders, jobNo, sourceNo, resourceID, int32(pb.JobState_JOB_STATE_WAITING))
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
	return store.All(tx, scanReservation, `SELECT min(j.job_no), held.daemon_no, held.kind, held.name FROM archive_jobs j INDEXED BY archive_jobs_open
		CROSS JOIN archive_reservations lent ON lent.job_no = j.job_no
			AND lent.daemon_no = j.target_daemon_no
		CROSS JOIN archive_reservations held USING (daemon_no, kind, name)
		WHERE `+sqlInTrash+`
			AND j.job_no <> ?1 AND lent.released_at IS NOT NULL AND held.released_at IS NULL AND held.job_no = ?1
		GROUP BY 2, 3, 4`, borrowerNo)
}
