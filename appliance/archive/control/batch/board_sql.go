package batch

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// pausedKey is in the table meta: 1 while the whole queue is paused.
const pausedKey = "archive_queue_paused"

// Machines reads the daemons that are not forgotten, without their jobs.
func Machines(tx store.Reader) (map[int64]*Machine, error) {
	away, err := copies.Absentees(tx)
	if err != nil {
		return nil, err
	}
	all := map[int64]*Machine{}
	return all, store.Each(tx, func(row *store.Row) error {
		var minor uint32
		m, limits := &Machine{}, &pb.Limits{}
		err := row.Scan(&m.No, &m.ID, &m.Name, &m.Remote, &m.Online, &m.Barred, archive.Column(&limits), &m.Limit, &minor, &m.JoinedAt)
		m.Away, m.Mismatch = away[m.No], archive.Mismatch(m.Name, minor, archive.Minor)
		m.Online = m.Online && !m.Away.Disk
		m.Most, all[m.No] = int(limits.GetMaxActiveCursors()), m
		return err
	}, `SELECT d.daemon_no, d.id, d.name, d.remote, d.online, d.paused, d.limits, coalesce(l.jobs, ?), d.minor, d.created_at
		FROM daemons d LEFT JOIN archive_limits l USING (daemon_no) WHERE d.forgotten_at IS NULL`, DefaultLimit)
}

// selectBoard leaves out the job exceptNo, which is being made.
func selectBoard(tx store.Reader, routes []route.View, exceptNo int64) (*board, error) {
	paused, err := IsQueuePaused(tx)
	if err != nil {
		return nil, err
	}
	b := &board{now: tx.Now(), paused: paused, routes: routes}
	if b.machines, err = Machines(tx); err != nil {
		return nil, err
	}
	return b, store.Each(tx, func(row *store.Row) error {
		var (
			sourceNo, targetNo int64
			state              pb.JobState
			wait               pb.WaitReason
			onHold, staged     bool
		)
		err := row.Scan(&sourceNo, &targetNo, &state, &wait, &onHold, &staged)
		// A job that waits for a disk in a drawer must not take a place at its other daemon for weeks.
		working := atWork(state, wait) && !onHold && !b.diskAway(sourceNo) && !b.diskAway(targetNo)
		// Nor must one whose target is full, which can also still be restored from.
		if target := b.machines[targetNo]; working && staged && wait == pb.WaitReason_WAIT_REASON_NO_SPACE && target != nil {
			working = false
			target.Filling++
		}
		b.count(sourceNo, targetNo, working)
		return err
	}, `SELECT coalesce(source_daemon_no, 0), coalesce(target_daemon_no, 0), state, wait_reason, `+job.SQLOnHold+`,
		`+jobsql.Transfer+` AND plan_position > 0 FROM archive_jobs
		WHERE `+jobsql.Open+` AND job_no <> ?`, exceptNo)
}

// selectNextPurges reads when the first retention ends among the evictions that each daemon takes part in.
func selectNextPurges(tx store.Reader) (map[int64]time.Time, error) {
	next := map[int64]time.Time{}
	return next, store.Each(tx, func(row *store.Row) error {
		var (
			sourceNo, targetNo int64
			at                 time.Time
		)
		err := row.Scan(&sourceNo, &targetNo, &at)
		next[sourceNo], next[targetNo] = clock.Sooner(next[sourceNo], at), clock.Sooner(next[targetNo], at)
		return err
	}, `SELECT source_daemon_no, target_daemon_no, retain_until FROM archive_jobs WHERE `+jobsql.Open+` AND `+jobsql.ForRetention)
}

func putLimit(tx *store.Tx, daemon uuid.UUID, jobs int) (found bool, err error) {
	res, err := tx.Exec(`INSERT INTO archive_limits (daemon_no, jobs) SELECT daemon_no, ? FROM daemons WHERE id = ? AND forgotten_at IS NULL
		ON CONFLICT DO UPDATE SET jobs = excluded.jobs`, jobs, daemon)
	return res.RowsAffected() > 0, err
}

// SelectCommits reads the commits whose copies were not given up since.
func SelectCommits(tx store.Reader) (Commits, error) {
	type place struct {
		daemonNo int64
		resource string
	}
	var list []*Commit
	givenUp := map[place]bool{}
	err := store.Each(tx, func(row *store.Row) error {
		var (
			c         Commit
			operation pb.JobOperation
			step      *pb.StepEvidence
		)
		if err := row.Scan(&c.JobNo, &c.Job, &operation, &c.SourceNo, &c.TargetNo, &c.From, archive.Column(&step)); err != nil {
			return err
		}
		if operation == evictJob {
			givenUp[place{c.SourceNo, c.From}] = true
			return nil
		}
		if c.Copy = step.GetCommit().GetResource(); c.Copy != nil && !givenUp[place{c.TargetNo, c.Copy.GetResourceId()}] {
			list = append(list, &c)
		}
		return nil
	}, `SELECT j.job_no, j.id, j.Operation, j.source_daemon_no, j.target_daemon_no, coalesce(j.request ->> 'resource_id', ''), e.evidence
		FROM archive_jobs j LEFT JOIN archive_evidence e ON e.job_no = j.job_no AND e.step = ?
		WHERE j.placeholder = 0 AND (j.`+jobsql.TransferOrAdopt+` AND j.`+jobsql.Completed+`
			OR j.`+jobsql.Evict+` AND j.Committed = 1 AND j.`+jobsql.OpenOrCompleted+`)
		ORDER BY j.job_no DESC`, int32(pb.JobStep_JOB_STEP_COMMIT))
	return NewCommits(list), err
}

// selectLanes returns the lanes of a batch that have queued items. It steps from each to the next, and reads none of the items
// between.
func selectLanes(tx store.Reader, batchNo int64) (lanes []lane, err error) {
	for l := (lane{}); ; {
		found, err := store.Found(tx.QueryRow(sqlNextLane, batchNo, l.sourceNo, l.targetNo, int32(l.operation)).Scan(&l.sourceNo, &l.targetNo, &l.operation))
		if !found {
			return lanes, err
		}
		lanes = append(lanes, l)
	}
}

const (
	sqlQueuedLanes = `SELECT source_daemon_no, target_daemon_no, operation FROM archive_batch_items WHERE state = 'queued' AND batch_no = ?1 AND `
	// A comparison of all three columns at once would make SQLite pass over every item of the last lane.
	sqlNextLane = `SELECT * FROM (` + sqlQueuedLanes + `source_daemon_no = ?2 AND target_daemon_no = ?3 AND operation > ?4 ORDER BY 3 LIMIT 1)
		UNION ALL SELECT * FROM (` + sqlQueuedLanes + `source_daemon_no = ?2 AND target_daemon_no > ?3 ORDER BY 2, 3 LIMIT 1)
		UNION ALL SELECT * FROM (` + sqlQueuedLanes + `source_daemon_no > ?2 ORDER BY 1, 2, 3 LIMIT 1) LIMIT 1`
)

// selectRetry is the next time at which an item of the lane that was put off is due; zero if there is none.
func selectRetry(tx store.Reader, batchNo int64, l lane) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(retry_at) FROM archive_batch_items WHERE state = 'queued' AND batch_no = ? AND source_daemon_no = ?
		AND target_daemon_no = ? AND operation = ? AND retry_at > ?`, batchNo, l.sourceNo, l.targetNo, int32(l.operation), tx.Now())
}

// IsQueuePaused reports whether a user has paused all batches and policies.
func IsQueuePaused(tx store.Reader) (bool, error) {
	paused, _, err := store.MetaNumber(tx, pausedKey)
	return paused != 0, err
}
