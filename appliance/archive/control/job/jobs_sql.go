package job

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

const jobColumns = `job_no, id, operation, coalesce(parent_job_no, 0), coalesce(source_daemon_no, 0),
	coalesce(target_daemon_no, 0), coalesce(route_no, 0), title, request, placeholder, definition,
	coalesce(definition_sha256, ''), state, kept_state, wait_reason, wait_detail, retry_at, outcome, error, revision,
	last_sequence, plan_position, step_attempt, step_failures, step_allowance, committed, undone, progress,
	overall_permille, moved_at, retain_until, restore, ended_by_person, created_by, created_at, started_at, ended_at,
	intent, coalesce(evict_job_no, 0)`

func scanJob(row *store.Row) (j Job, err error) {
	err = row.Scan(&j.No, &j.ID, &j.Operation, &j.ParentNo, &j.SourceNo, &j.TargetNo, &j.RouteNo, &j.Title, store.JSON(&j.Request),
		&j.Placeholder, archive.Column(&j.Definition), &j.Digest, &j.State, &j.Kept, &j.Wait, &j.WaitDetail, &j.RetryAt, &j.Outcome,
		archive.Column(&j.Error), &j.Revision, &j.Sequence, &j.Position, &j.Attempt, &j.Failures, &j.Allowance, &j.Committed, &j.Undone,
		archive.Column(&j.Progress), &j.Permille, &j.MovedAt, &j.RetainUntil, &j.Restore, &j.ByPerson, &j.CreatedBy, &j.CreatedAt, &j.StartedAt,
		&j.EndedAt, &j.Intent, &j.EvictNo)
	return j, err
}

// ByNo reads a job.
func ByNo(tx store.Reader, no int64) (Job, error) {
	return scanJob(tx.QueryRow(`SELECT `+jobColumns+` FROM archive_jobs WHERE job_no = ?`, no))
}

func jobByID(tx store.Reader, id uuid.UUID) (Job, bool, error) {
	j, err := scanJob(tx.QueryRow(`SELECT `+jobColumns+` FROM archive_jobs WHERE id = ?`, id))
	ok, err := store.Found(err)
	return j, ok, err
}

// listJobs returns up to limit jobs that match, newest first.
func listJobs(tx store.Reader, f Filter, also []int64, before int64, limit int) ([]Job, error) {
	query, args := jobsQuery(f, also, before, limit)
	return store.All(tx, scanJob, query, args...)
}

// jobsQuery takes the jobs named by also for open.
func jobsQuery(f Filter, also []int64, before int64, limit int) (string, []any) {
	query := `SELECT ` + jobColumns + ` FROM archive_jobs WHERE job_no < ?`
	if len(f.States) > 0 && !slices.ContainsFunc(f.States, isTerminal) { // jobs are kept for ever, and few are open
		query = `SELECT ` + jobColumns + ` FROM archive_jobs INDEXED BY archive_jobs_open WHERE ` + jobsql.Open + ` AND job_no < ?`
	}
	args := []any{before}
	if len(f.States) > 0 {
		states := `state IN (?` + strings.Repeat(`, ?`, len(f.States)-1) + `)`
		for _, s := range f.States {
			args = append(args, int32(s))
		}
		if len(also) > 0 {
			numbers, _ := json.Marshal(also) // numbers cannot fail
			states, args = `(`+states+` OR job_no IN (SELECT value FROM json_each(?)))`, append(args, string(numbers))
		}
		query += ` AND ` + states
	}
	if f.DaemonNo != 0 {
		query += ` AND (source_daemon_no = ? OR target_daemon_no = ?)`
		args = append(args, f.DaemonNo, f.DaemonNo)
	}
	if f.Operation != 0 {
		query += ` AND operation = ?`
		args = append(args, int32(f.Operation))
	}
	if f.HighID != uuid.Nil {
		query += ` AND job_no IN (SELECT job_no FROM archive_jobs WHERE id BETWEEN ? AND ?)`
		args = append(args, f.LowID, f.HighID)
	}
	return query + ` ORDER BY job_no DESC LIMIT ?`, append(args, limit)
}

// jobsAtWork returns the running and stalled jobs with a route, before the number.
func jobsAtWork(tx store.Reader, before int64) ([]Job, error) {
	return store.All(tx, scanJob, `SELECT `+jobColumns+` FROM archive_jobs INDEXED BY archive_jobs_open
		WHERE `+jobsql.Open+` AND state IN (?, ?) AND job_no < ? AND route_no IS NOT NULL`, int32(stateRunning), int32(stateStalled), before)
}

const sqlJobsStopped = SQLSucceeded + `SELECT id, title, operation, state, wait_reason, wait_detail, error, coalesce(ended_at,
		(SELECT at FROM archive_timeline t WHERE t.job_no = j.job_no AND event = 'state' ORDER BY entry_no DESC LIMIT 1), created_at),
		coalesce(source_daemon_no, 0), coalesce(target_daemon_no, 0), coalesce(route_no, 0)
	FROM archive_jobs j WHERE job_no IN (
		SELECT job_no FROM archive_jobs WHERE ` + jobsql.Open + ` AND ` + jobsql.WaitingOrManual + `
			AND (` + jobsql.Manual + ` OR wait_reason IN (?2, ?3, ?4))
		UNION ALL SELECT job_no FROM archive_jobs failure WHERE ` + jobsql.Failed + ` AND ended_by_person = 0 AND ended_at >= ?1
			AND (placeholder OR NOT ` + SQLRedone + `))
	ORDER BY ` + jobsql.Failed + `, job_no DESC`

// selectStops returns what Engine.Stops lists.
func selectStops(tx store.Reader, since time.Time) ([]Stop, error) {
	return store.All(tx, func(row *store.Row) (Stop, error) {
		var (
			j  Job
			at time.Time
		)
		if err := row.Scan(&j.ID, &j.Title, &j.Operation, &j.State, &j.Wait, &j.WaitDetail, archive.Column(&j.Error), &at, &j.SourceNo, &j.TargetNo, &j.RouteNo); err != nil {
			return Stop{}, err
		}
		s := j.stop()
		s.Since, s.Why = at, j.Why()
		s.setCause(j.Error)
		return s, nil
	}, sqlJobsStopped, since, int32(waitOperator), int32(waitUnacked), int32(waitSpace))
}

// selectEnabledPolicy reads the name of a policy; "" if it is disabled or removed.
func selectEnabledPolicy(tx store.Reader, id uuid.UUID) (name string, err error) {
	err = tx.QueryRow(`SELECT p.name FROM archive_batches b CROSS JOIN archive_policies p USING (batch_no) WHERE b.id = ? AND p.enabled`, id).Scan(&name)
	return name, store.NoRowIsZero(err)
}

func insertJob(tx *store.Tx, j *Job) error {
	res, err := tx.Exec(`INSERT INTO archive_jobs (id, operation, parent_job_no, source_daemon_no, target_daemon_no, route_no,
			title, request, placeholder, state, created_by, created_at)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, j.ID, int32(j.Operation), store.OrNull(j.ParentNo), store.OrNull(j.SourceNo),
		store.OrNull(j.TargetNo), store.OrNull(j.RouteNo), j.Title, store.JSON(j.Request), j.Placeholder, int32(j.State), j.CreatedBy, j.CreatedAt)
	if err != nil {
		return err
	}
	j.No = res.LastInsertID()
	return updateJob(tx, j)
}

func putDefinition(tx *store.Tx, j *Job) error {
	return tx.Do(`UPDATE archive_jobs SET definition = ?, definition_sha256 = ? WHERE job_no = ?`, archive.Column(&j.Definition), j.Digest, j.No)
}

// putRetryAt changes nothing else, so it also works for a job that cannot be read.
func putRetryAt(tx *store.Tx, jobNo int64, at time.Time) error {
	return tx.Do(`UPDATE archive_jobs SET retry_at = ? WHERE job_no = ?`, at, jobNo)
}

// updateJob leaves out the request and the definition, which never change.
func updateJob(tx *store.Tx, j *Job) error {
	return tx.Do(`UPDATE archive_jobs SET source_daemon_no = ?, target_daemon_no = ?, route_no = ?, title = ?,
			placeholder = ?, definition_sha256 = ?, state = ?, kept_state = ?, wait_reason = ?, wait_detail = ?,
			retry_at = ?, outcome = ?, error = ?, revision = ?, last_sequence = ?, plan_position = ?, step_attempt = ?,
			step_failures = ?, step_allowance = ?, committed = ?, undone = ?, progress = ?, overall_permille = ?, moved_at = ?,
			retain_until = ?, restore = ?, ended_by_person = ?, started_at = ?, ended_at = ?, intent = ?, evict_job_no = ?
		WHERE job_no = ?`, store.OrNull(j.SourceNo), store.OrNull(j.TargetNo), store.OrNull(j.RouteNo), j.Title, j.Placeholder,
		store.OrNull(j.Digest), int32(j.State), int32(j.Kept), int32(j.Wait), j.WaitDetail, j.RetryAt,
		int32(j.Outcome), archive.Column(&j.Error), j.Revision, j.Sequence, j.Position, j.Attempt, j.Failures, j.Allowance,
		j.Committed, j.Undone, archive.Column(&j.Progress), j.Permille, j.MovedAt, j.RetainUntil, int(j.Restore), j.ByPerson, j.StartedAt,
		j.EndedAt, int(j.Intent), store.OrNull(j.EvictNo), j.No)
}

const participantColumns = `job_no, daemon_no, role, revision, sequence, confirmed_revision, confirmed_sequence, state,
	committed, commit_evidence_sha256, assigned, wound_down, closed, absent, expecting, resuming, decided_generation, reported, reported_at, state_epoch`

func selectParticipants(tx store.Reader, jobNo int64) ([]Participant, error) {
	return store.All(tx, func(row *store.Row) (p Participant, err error) {
		err = row.Scan(&p.JobNo, &p.DaemonNo, &p.Role, &p.Revision, &p.Sequence, &p.ConfirmedRevision,
			&p.ConfirmedSequence, &p.State, &p.Committed, &p.CommitDigest, &p.Assigned, &p.WoundDown, &p.Closed, &p.Absent, &p.Expecting, &p.Resuming, &p.Decided,
			archive.Column(&p.Reported), &p.ReportedAt, &p.Epoch)
		return p, err
	}, `SELECT `+participantColumns+` FROM archive_participants WHERE job_no = ?
		ORDER BY role, daemon_no`, jobNo)
}

func insertParticipant(tx *store.Tx, p *Participant) error {
	if err := tx.Do(`INSERT INTO archive_participants (job_no, daemon_no, role) VALUES (?, ?, ?)`, p.JobNo, p.DaemonNo,
		int32(p.Role)); err != nil {
		return err
	}
	return updateParticipant(tx, p)
}

func updateParticipant(tx *store.Tx, p *Participant) error {
	return tx.Do(`UPDATE archive_participants SET revision = ?, sequence = ?, confirmed_revision = ?,
			confirmed_sequence = ?, state = ?, committed = ?, commit_evidence_sha256 = ?, assigned = ?, wound_down = ?, closed = ?, absent = ?, expecting = ?, resuming = ?,
			decided_generation = ?, reported = ?, reported_at = ?, state_epoch = ?
		WHERE job_no = ? AND daemon_no = ? AND role = ?`, p.Revision, p.Sequence, p.ConfirmedRevision, p.ConfirmedSequence,
		int32(p.State), p.Committed, p.CommitDigest, p.Assigned, p.WoundDown, p.Closed, p.Absent, p.Expecting, p.Resuming, p.Decided, archive.Column(&p.Reported),
		p.ReportedAt, store.IDOrNull(p.Epoch), p.JobNo, p.DaemonNo, int32(p.Role))
}

// jobActiveAt is the condition of a job that control believes active at a daemon.
const jobActiveAt = `archive_participants p JOIN archive_jobs j ON j.job_no = p.job_no
	WHERE p.daemon_no = ` + command.NumberParam + ` AND p.closed = 0 AND (j.` + jobsql.Open + ` OR p.assigned = 1)`

// jobsAt returns the jobs that control believes active at the daemon: those that have not ended and it takes part in,
// and those that ended and whose closing it has not acknowledged; oldest first.
func jobsAt(tx store.Reader, daemonNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT DISTINCT j.job_no FROM `+jobActiveAt+` ORDER BY j.job_no`, daemonNo)
}

// countJobsAt is how many there are.
func countJobsAt(tx store.Reader, daemonNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(DISTINCT j.job_no) FROM `+jobActiveAt, daemonNo)
}

// jobUndecidedAt reports whether any of them is undecided.
func jobUndecidedAt(tx store.Reader, daemonNo int64) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM `+jobActiveAt+` AND p.decided_generation = 0
		AND NOT j.`+jobsql.PendingOrPreflight+` AND NOT j.`+jobsql.Manual+`)`, daemonNo)
}

// jobsUsing returns the jobs that have not ended and use the route.
func jobsUsing(tx store.Reader, routeNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT job_no FROM archive_jobs WHERE `+jobsql.Open+` AND route_no = ? ORDER BY job_no`, routeNo)
}

const sqlJobsWaiting = `SELECT job_no FROM archive_jobs WHERE ` + jobsql.Open + ` AND ` + jobsql.Waiting + `
	AND wait_reason = ? ORDER BY job_no`

// jobsWaiting returns the jobs in WAITING for the reason, oldest first.
func jobsWaiting(tx store.Reader, reason pb.WaitReason) ([]int64, error) {
	return store.Column[int64](tx, sqlJobsWaiting, int32(reason))
}

// jobsInPreflight returns them oldest first.
func jobsInPreflight(tx store.Reader) ([]int64, error) {
	return store.Column[int64](tx, `SELECT job_no FROM archive_jobs WHERE `+jobsql.Open+` AND state = ? ORDER BY job_no`, int32(statePreflight))
}

// jobsDue returns up to limit jobs whose retry_at is at or before the time, earliest first.
func jobsDue(tx store.Reader, at time.Time, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT job_no FROM archive_jobs
		WHERE `+jobsql.Open+` AND retry_at <= ? ORDER BY retry_at, job_no LIMIT ?`,
		at, limit)
}

// boundRetries brings retry_at of every job that has not ended, and does not wait for the end of a retention, forward to
// latest when it lies after it.
func boundRetries(tx *store.Tx, latest time.Time) error {
	return tx.Do(`UPDATE archive_jobs SET retry_at = ?
		WHERE `+jobsql.Open+` AND retry_at > ? AND NOT (`+jobsql.Waiting+` AND `+jobsql.ForRetention+`)`,
		latest, latest)
}

// nextRetryAt returns the earliest retry_at; zero when there is none.
func nextRetryAt(tx store.Reader) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(retry_at) FROM archive_jobs WHERE `+jobsql.Open)
}

// countJobs returns how many jobs are in each state.
func countJobs(tx store.Reader) (map[pb.JobState]int64, error) {
	out := map[pb.JobState]int64{}
	return out, store.Each(tx, func(row *store.Row) error {
		var state pb.JobState
		var n int64
		err := row.Scan(&state, &n)
		out[state] = n
		return err
	}, `SELECT state, count(*) FROM archive_jobs GROUP BY state`)
}
