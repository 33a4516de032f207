package daemon

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const jobColumns = `job_id, definition, definition_sha256, role, revision, sequence, confirmed_revision, confirmed_sequence,
	trimmed_through, state, committed, commit_evidence_sha256, undone, ended, closing, ended_at`

func scanJob(row *store.Row) (j JobRow, err error) {
	err = row.Scan(&j.ID, archive.Column(&j.Definition), &j.Digest, &j.Role, &j.Revision, &j.Sequence, &j.ConfirmedRevision, &j.ConfirmedSequence,
		&j.TrimmedThrough, &j.State, &j.Committed, &j.CommitEvidenceSHA256, &j.Undone, &j.Ended, &j.Closing, &j.EndedAt)
	return j, err
}

// selectJob returns a job.
func selectJob(tx store.Reader, id uuid.UUID) (JobRow, bool, error) {
	j, err := scanJob(tx.QueryRow("SELECT "+jobColumns+" FROM jobs WHERE job_id = ?", id))
	ok, err := store.Found(err)
	return j, ok, err
}

// activeJobs returns the jobs that have not ended, oldest first.
func activeJobs(tx store.Reader) ([]JobRow, error) {
	return store.All(tx, scanJob, "SELECT "+jobColumns+" FROM jobs WHERE ended = 0 ORDER BY job_no")
}

// workingJobs returns the jobs that a process must take up at its start: those with an open lease, and those
// whose files are still to be removed.
func workingJobs(tx store.Reader) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT job_id FROM jobs WHERE closing = 1 OR (ended = 0 AND EXISTS
		(SELECT 1 FROM leases l WHERE l.job_id = jobs.job_id AND l.`+jobsql.LeaseOpen+`)) ORDER BY job_no`)
}

// closingJobs returns the jobs that ended and whose files are still to be removed.
func closingJobs(tx store.Reader) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, "SELECT job_id FROM jobs WHERE closing = 1 ORDER BY job_no")
}

// InsertJob stores a new job.
func InsertJob(tx *store.Tx, j JobRow) error {
	return tx.Do("INSERT INTO jobs("+jobColumns+") VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
		j.ID, archive.Column(&j.Definition), j.Digest, int64(j.Role), int64(j.Revision), int64(j.Sequence), int64(j.ConfirmedRevision),
		int64(j.ConfirmedSequence), int64(j.TrimmedThrough), int64(j.State), j.Committed, j.CommitEvidenceSHA256, j.Undone, j.Ended,
		j.Closing, j.EndedAt)
}

// updateJob writes everything of the row except its definition, digest and role.
func updateJob(tx *store.Tx, j JobRow) error {
	res, err := tx.Exec(`UPDATE jobs SET revision = ?, sequence = ?, confirmed_revision = ?, confirmed_sequence = ?,
		trimmed_through = ?, state = ?, committed = ?, commit_evidence_sha256 = ?, undone = ?, ended = ?, closing = ?, ended_at = ?
		WHERE job_id = ?`, int64(j.Revision), int64(j.Sequence), int64(j.ConfirmedRevision), int64(j.ConfirmedSequence),
		int64(j.TrimmedThrough), int64(j.State), j.Committed, j.CommitEvidenceSHA256, j.Undone, j.Ended, j.Closing, j.EndedAt, j.ID)
	if err == nil && res.RowsAffected() == 0 {
		return fault.New(fault.NotFound, "job %s is not there", j.ID)
	}
	return err
}

const leaseColumns = "command_id, job_id, kind, step, attempt, state, started, end_sequence"

func scanLease(row *store.Row) (l Lease, err error) {
	err = row.Scan(&l.CommandID, &l.JobID, &l.Kind, &l.Step, &l.Attempt, &l.State, &l.Started, &l.EndSequence)
	return l, err
}

// selectLease returns a lease.
func selectLease(tx store.Reader, id uuid.UUID) (Lease, bool, error) {
	l, err := scanLease(tx.QueryRow("SELECT "+leaseColumns+" FROM leases WHERE command_id = ?", id))
	ok, err := store.Found(err)
	return l, ok, err
}

// jobLeases returns the leases of the job in the order they were made.
func jobLeases(tx store.Reader, job uuid.UUID) ([]Lease, error) {
	return store.All(tx, scanLease, "SELECT "+leaseColumns+" FROM leases WHERE job_id = ? ORDER BY lease_no", job)
}

// putLease inserts or replaces the lease.
func putLease(tx *store.Tx, l Lease) error {
	return tx.Do("INSERT INTO leases("+leaseColumns+`) VALUES(?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT(command_id) DO UPDATE SET state = excluded.state, started = excluded.started, end_sequence = excluded.end_sequence`,
		l.CommandID, l.JobID, int64(l.Kind), int64(l.Step), int64(l.Attempt), int64(l.State), l.Started, int64(l.EndSequence))
}

// settleCancelled gives the step leases that the CancelJob closed their terminal event: that of the cancel.
func settleCancelled(tx *store.Tx, cancel Lease) error {
	return tx.Do("UPDATE leases SET end_sequence = ? WHERE job_id = ? AND state = ? AND end_sequence = 0",
		cancel.EndSequence, cancel.JobID, pb.LeaseState_LEASE_STATE_SETTLED)
}

// selectCommitRecord returns the job's commit record, nil when there is none.
func selectCommitRecord(tx store.Reader, job uuid.UUID) (*CommitRecord, error) {
	var c CommitRecord
	err := tx.QueryRow("SELECT commit_id, step, verify_sha256, action FROM commit_records WHERE job_id = ?", job).
		Scan(&c.CommitID, &c.Step, &c.VerifyEvidenceSHA256, &c.Action)
	if ok, err := store.Found(err); !ok {
		return nil, err
	}
	return &c, nil
}

// putCommitRecord stores the job's one commit record; Conflict when it has one.
func putCommitRecord(tx *store.Tx, job uuid.UUID, c CommitRecord) error {
	return tx.Do("INSERT INTO commit_records(job_id, commit_id, step, verify_sha256, action, written_at) VALUES(?, ?, ?, ?, ?, ?)",
		job, c.CommitID, int64(c.Step), c.VerifyEvidenceSHA256, c.Action, tx.Now())
}
