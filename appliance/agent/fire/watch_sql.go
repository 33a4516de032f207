package fire

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/schedule"
	"signalbox/store"
)

// newestRunThatCame returns when the newest awaited run of one of our schedules was made that a worker has reported, and when the
// run after it was; zero times for none. A run whose agent named no task cannot be followed, and counts as come.
func newestRunThatCame(tx store.Reader, s *schedule.Schedule) (came, next time.Time, err error) {
	// The limit keeps a schedule cheap that has been overdue for weeks.
	err = tx.QueryRow(`SELECT came, (SELECT min(fired_at) FROM fires WHERE schedule_no = ?1 AND fired_at > came) FROM (SELECT (
		SELECT f.fired_at FROM (SELECT * FROM (SELECT fired_at, task_id FROM fires WHERE schedule_no = ?1 AND status = 'acked_success'
				AND fired_at >= ?2 ORDER BY fired_at DESC LIMIT 500)
			UNION ALL SELECT fired_at, task_id FROM fires INDEXED BY fires_of_schedule_by_status WHERE schedule_no = ?1
				AND status IN ('delivered', 'acked_failed') AND fired_at >= ?2 AND task_id IS NOT NULL) f
		WHERE f.task_id IS NULL OR EXISTS (SELECT 1 FROM tasks t WHERE t.project_no = ?3 AND t.engine = ?4 AND t.task_id = f.task_id
			AND t.state <> 'pending')
		ORDER BY f.fired_at DESC LIMIT 1) AS came)`, s.No, *s.DueAt, s.ProjectNo, s.Engine).Scan(&came, &next)
	return came, next, err
}

// These take a run f and its command c.
const (
	sqlEndedAt   = `coalesce(f.finished_at, c.timeout_at, f.fired_at)`
	sqlSucceeded = `(f.status = 'acked_success' OR f.task_id IS NOT NULL)`
	sqlReason    = `coalesce(f.error_message, 'its command timed out')`
)

// A delivered run has ended once its command has. A run that a user has dropped says nothing about the schedule.
const sqlLastEndedRun = `SELECT f.scheduled_for, f.fired_at, ` + sqlEndedAt + `,
	` + sqlSucceeded + `, ` + sqlUnconfirmed + `, ` + sqlReason + `
	FROM fires f INDEXED BY fires_of_schedule LEFT JOIN commands c ON c.command_no = f.command_no
	WHERE f.schedule_no = ? AND f.fired_at >= ?
	AND coalesce(f.error_code, '') NOT IN ('` + CodeSkipped + `', '` + CodeDisabled + `', '` + CodeMoved + `')
	AND (f.finished_at IS NOT NULL OR f.status = 'delivered' AND coalesce(c.status, '') NOT IN ('pending', 'dispatched'))
	ORDER BY f.fired_at DESC, f.fire_no DESC LIMIT 1`

// lastSubmission is for one of our schedules that awaits a run. A skipped slot counts only if no other will follow it.
func lastSubmission(tx store.Reader, s *schedule.Schedule) (last submission, err error) {
	err = tx.QueryRow(sqlLastEndedRun, s.No, *s.DueAt).
		Scan(&last.scheduledFor, &last.firedAt, &last.endedAt, &last.succeeded, &last.unconfirmed, &last.reason)
	if store.NoRowIsZero(err) != nil || s.NextRunAt != nil {
		return last, store.NoRowIsZero(err)
	}
	missed := submission{reason: "the server missed its time, and the schedule's catch_up is skip"}
	err = tx.QueryRow(`SELECT last_slot, at FROM schedule_misfires WHERE schedule_no = ? AND at >= ? ORDER BY misfire_no DESC LIMIT 1`,
		s.No, *s.DueAt).Scan(&missed.scheduledFor, &missed.endedAt)
	if missed.scheduledFor.After(last.scheduledFor) {
		last = missed
	}
	return last, store.NoRowIsZero(err)
}

func projectSlug(tx store.Reader, projectNo int64) (slug string, err error) {
	return store.Scalar[string](tx, `SELECT slug FROM projects WHERE project_no = ?`, projectNo)
}

func newestTaskNo(tx store.Reader) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(task_no), 0) FROM tasks`)
}

// tasksNamed returns the tasks in (after, upTo] that have one of the names, in the order of their arrival.
func tasksNamed(tx store.Reader, after, upTo int64, names []string) ([]sighting, error) {
	list, err := access.JSONList(names)
	if err != nil {
		return nil, err
	}
	return store.All(tx, func(row *store.Row) (t sighting, err error) {
		err = row.Scan(&t.no, &t.projectNo, &t.engine, &t.name, &t.taskID, &t.args, &t.kwargs, &t.at, &t.storedAt)
		return t, err
	}, `SELECT task_no, project_no, engine, name, task_id, args, kwargs, coalesce(received_at, started_at, created_at), created_at FROM tasks
		WHERE task_no > ? AND task_no <= ? AND name IN (SELECT value FROM json_each(?)) ORDER BY task_no`, after, upTo, list)
}

// insertForeignRun stores a run that another scheduler has sent, unless it is there already or its schedule is gone. Slots
// are unique, so runs that a worker got within one second get theirs a microsecond apart.
func insertForeignRun(tx *store.Tx, s *schedule.Schedule, id uuid.UUID, t sighting) (added bool, err error) {
	res, err := tx.Exec(`INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, slot_at, status, scheduled_for, fired_at, finished_at, task_id)
		SELECT ?1, ?1, schedule_no, project_no, 'slot',
			(SELECT coalesce(max(slot_at) + 1, ?2) FROM fires WHERE schedule_no = ?4 AND slot_at BETWEEN ?2 AND ?2 + 999999),
			'acked_success', ?2, ?2, ?2, ?3 FROM schedules
		WHERE schedule_no = ?4 AND deleted_at IS NULL ON CONFLICT DO NOTHING`, id, t.at, t.taskID, s.No)
	return res.RowsAffected() == 1, err
}

// anyWorkerReports tells whether a run of the schedule would probably be heard of: its engine has a task, or a worker with an agent.
func anyWorkerReports(tx store.Reader, s *schedule.Schedule) (reports bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM tasks WHERE project_no = ?1 AND engine = ?2)
		OR EXISTS (SELECT 1 FROM workers WHERE project_no = ?1 AND engine = ?2 AND offline_since IS NULL AND (slot_no IS NOT NULL OR by_stream))`,
		s.ProjectNo, s.Engine)
}
