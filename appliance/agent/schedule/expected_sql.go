package schedule

import (
	"cmp"
	"slices"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// Watched is an enabled schedule from which a run may be expected.
type Watched struct {
	Schedule
	// Excused: its project is archived, the agent that reported it is revoked, or it was imported and is now run here.
	Excused bool
}

// ListWatched returns the enabled schedules of other schedulers, and those of ours that await a run.
func ListWatched(tx store.Reader) ([]Watched, error) {
	return store.All(tx, func(row *store.Row) (w Watched, err error) {
		w.Schedule, err = scanSchedule(row, &w.Excused)
		return w, err
	}, `SELECT `+scheduleColumns+`, NOT p.is_active OR s.reported_by IS NOT NULL AND (
		EXISTS (SELECT 1 FROM agents a WHERE a.agent_no = s.reported_by AND `+sqlReporterIsGone+`) OR
		EXISTS (SELECT 1 FROM schedules o WHERE o.project_no = s.project_no AND o.scheduler = '`+Own+`' AND o.name = s.name
			AND o.deleted_at IS NULL AND o.task_name = s.task_name))`+fromSchedules+`
		WHERE s.is_enabled = 1 AND (s.scheduler <> '`+Own+`' OR s.due_at IS NOT NULL)`)
}

const sqlOverdue = `SELECT ` + scheduleColumns + ` FROM schedules s INDEXED BY schedules_overdue JOIN projects p ON p.project_no = s.project_no
	WHERE s.project_no = ? AND s.overdue_at IS NOT NULL AND NOT EXISTS (SELECT 1 FROM pending_fires w WHERE w.schedule_no = s.schedule_no)`

// ListOverdue returns a project's overdue schedules, the longest overdue first. It leaves out those whose runs are buffered,
// since that is a cause of its own.
func ListOverdue(tx store.Reader, projectNo int64) ([]Schedule, error) {
	rows, err := querySchedules(tx, sqlOverdue, projectNo)
	slices.SortStableFunc(rows, func(a, b Schedule) int { return cmp.Or(a.OverdueAt.Compare(*b.OverdueAt), a.DueAt.Compare(*b.DueAt)) })
	return rows, err
}

// SetExpectation stores what is expected of a schedule.
func SetExpectation(tx *store.Tx, no int64, e Expectation) error {
	return tx.Do(`UPDATE schedules SET seen_at = ?, seen_task_no = ?, due_at = ?, overdue_at = ?, first_run_due = ? WHERE schedule_no = ?`,
		store.TimeOrNull(e.SeenAt), e.SeenTaskNo, store.TimeOrNull(e.DueAt), store.TimeOrNull(e.OverdueAt), e.FirstRunDue, no)
}

// ExpectRun makes an enabled schedule await the run of that time, unless it awaits one already.
func ExpectRun(tx *store.Tx, no int64, at time.Time) error {
	return tx.Do(`UPDATE schedules SET due_at = ? WHERE schedule_no = ? AND due_at IS NULL AND is_enabled = 1`, at, no)
}

// ExpectRunAgain is ExpectRun for a run that later ones may have overtaken. An alert that is raised already stands for it too.
func ExpectRunAgain(tx *store.Tx, no int64, at time.Time) error {
	return tx.Do(`UPDATE schedules SET due_at = min(?1, coalesce(due_at, ?1)) WHERE schedule_no = ?2 AND overdue_at IS NULL AND is_enabled = 1`,
		at, no)
}

const sqlResetExpectations = `UPDATE schedules SET due_at = NULL WHERE due_at IS NOT NULL AND overdue_at IS NULL`

// ResetExpectations lets every schedule without an alert count from now: after a restore, a run that seems to be missing may have come.
func ResetExpectations(tx *store.Tx) error {
	return tx.Do(sqlResetExpectations)
}

// ResetAfterClockStep is ResetExpectations for runs that may never have been due. It spares those of our schedules that have used up
// their last slot, since no later run would reveal the loss.
func ResetAfterClockStep(tx *store.Tx) error {
	return tx.Do(sqlResetExpectations+` AND NOT (scheduler = ? AND next_run_at IS NULL AND due_at <= ?)`, Own, tx.Now())
}

// CountRun counts a run that another scheduler has sent.
func CountRun(tx *store.Tx, no int64, at time.Time) error {
	return tx.Do(`UPDATE schedules SET total_runs = total_runs + 1, last_run_at = max(?1, coalesce(last_run_at, ?1)) WHERE schedule_no = ?2`,
		at, no)
}

// lastTaskState is the state of the task of a schedule's newest run; nil when no worker has reported that task.
func lastTaskState(tx store.Reader, s *Schedule) (state *string, lost bool, err error) {
	err = tx.QueryRow(`SELECT state, `+task.SQLLost+` FROM tasks t WHERE project_no = ? AND engine = ? AND task_id =
		(SELECT task_id FROM fires WHERE schedule_no = ? ORDER BY fired_at DESC, fire_no DESC LIMIT 1)`, s.ProjectNo, s.Engine, s.No).Scan(&state, &lost)
	return state, lost, store.NoRowIsZero(err)
}
