package fire

import (
	"signalbox/appliance/agent/command"
	"signalbox/store"
)

// sqlUnconfirmed holds for an unconfirmed run f. Once retention has removed its command, nothing shows that it was never sent.
const sqlUnconfirmed = `CASE
	WHEN f.status = 'acked_failed' THEN instr(coalesce(f.error_message, ''), '` + indeterminate + `') > 0
	WHEN f.status NOT IN ('delivered', 'failed') OR f.command_no IS NULL THEN 0
	WHEN f.error_code IN ('` + CodeMoved + `', '` + CodeChanged + `') THEN 0
	ELSE coalesce((SELECT u.status NOT IN ('pending', 'dispatched')
		AND (u.dispatched_at IS NOT NULL OR EXISTS (SELECT 1 FROM deliveries d WHERE d.command_no = u.command_no))
		FROM commands u WHERE u.command_no = f.command_no), 1) END`

// sqlNotDealtWith holds for a run f of the schedule s that ended at ?2 or later, unless a user has since run the schedule manually,
// or has disabled or rescheduled it. ?3 only bounds the search.
const sqlNotDealtWith = `f.fired_at >= ?3 AND s.is_enabled = 1 AND ` + sqlEndedAt + ` >= max(?2, coalesce(s.active_since, 0))
	AND NOT EXISTS (SELECT 1 FROM fires m INDEXED BY fires_of_schedule_by_status WHERE m.schedule_no = f.schedule_no
		AND m.status = 'acked_success' AND m.fired_at >= ` + sqlEndedAt + ` AND m.origin = 'trigger')`

// An unconfirmed run needs attention unless its task was reported, or a user has cancelled it or dealt with it.
const sqlNeedsAttention = ` JOIN schedules s ON s.schedule_no = f.schedule_no JOIN commands c ON c.command_no = f.command_no
	WHERE f.status IN ('delivered', 'acked_failed') AND f.task_id IS NULL AND ` + sqlUnconfirmed + ` AND ` + sqlNotDealtWith

const (
	selectUnconfirmed = `SELECT f.schedule_no, f.scheduled_for, f.fired_at, ` + sqlEndedAt + `, ` + sqlReason + ` FROM fires f `
	newestFirst       = ` ORDER BY f.fired_at DESC, f.fire_no DESC`

	sqlUnconfirmedOfProject  = selectUnconfirmed + `INDEXED BY fires_by_status` + sqlNeedsAttention + ` AND f.project_no = ?1` + newestFirst
	sqlUnconfirmedOfSchedule = selectUnconfirmed + `INDEXED BY fires_of_schedule_by_status` + sqlNeedsAttention + ` AND f.schedule_no = ?1` +
		newestFirst + ` LIMIT 1`
)

func queryUnconfirmed(tx store.Reader, query string, of int64) ([]UnconfirmedRun, error) {
	since := tx.Now().Add(-unconfirmedFor)
	return store.All(tx, func(row *store.Row) (u UnconfirmedRun, err error) {
		u.unconfirmed = true
		err = row.Scan(&u.scheduleNo, &u.scheduledFor, &u.firedAt, &u.endedAt, &u.reason)
		return u, err
	}, query, of, since, since.Add(-longestWait))
}

// unconfirmedOfProject returns the runs that need attention, newest first.
func unconfirmedOfProject(tx store.Reader, projectNo int64) ([]UnconfirmedRun, error) {
	return queryUnconfirmed(tx, sqlUnconfirmedOfProject, projectNo)
}

// newestUnconfirmed returns the schedule's newest run that needs attention; the zero value if there is none.
func newestUnconfirmed(tx store.Reader, scheduleNo int64) (UnconfirmedRun, error) {
	runs, err := queryUnconfirmed(tx, sqlUnconfirmedOfSchedule, scheduleNo)
	if len(runs) == 0 {
		return UnconfirmedRun{}, err
	}
	return runs[0], err
}

// soughtRuns returns the runs of all projects that need attention with what they were sent, newest first.
func soughtRuns(tx store.Reader) ([]soughtRun, error) {
	since := tx.Now().Add(-unconfirmedFor)
	return store.All(tx, func(row *store.Row) (r soughtRun, err error) {
		err = row.Scan(&r.no, &r.projectNo, &r.sentAt, &r.sent.Engine, &r.sent.TaskName, &r.sent.Args, &r.sent.Kwargs)
		return r, err
	}, `SELECT f.fire_no, f.project_no, c.issued_at, c.payload ->> 'engine', c.payload ->> 'task_name', c.payload -> 'args', c.payload -> 'kwargs'
		FROM fires f INDEXED BY fires_by_status`+sqlNeedsAttention+` AND f.project_no IN (SELECT project_no FROM projects WHERE is_active = ?1)
		AND c.payload ->> 'task_name' IS NOT NULL`+newestFirst, true, since, since.Add(-longestWait))
}

// firstTaskAfter returns the first task with a higher number, and when it was stored.
func firstTaskAfter(tx store.Reader, after int64) (t sighting, err error) {
	err = tx.QueryRow(`SELECT task_no, created_at FROM tasks WHERE task_no > ? ORDER BY task_no LIMIT 1`, after).Scan(&t.no, &t.storedAt)
	return t, err
}

// hasRun reports whether a task belongs to a run.
func hasRun(tx store.Reader, t sighting) (found bool, err error) {
	// The task's own run, if it has one, is usually one of the last before it.
	err = tx.QueryRow(`SELECT 1 FROM fires INDEXED BY fires_by_time WHERE project_no = ? AND fired_at BETWEEN ? AND ? AND task_id = ?
		ORDER BY fired_at DESC LIMIT 1`, t.projectNo, t.storedAt.Add(-unconfirmedFor-longestWait), t.storedAt, t.taskID).Scan(&found)
	return found, store.NoRowIsZero(err)
}

// awaitsResults reports whether a run of the task that was issued before it was stored has no result yet.
func awaitsResults(tx store.Reader, t sighting) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM commands INDEXED BY commands_open WHERE `+command.ActiveCommands+`
		AND action = ? AND project_no = ? AND issued_at <= ? AND payload ->> 'task_name' = ?)`,
		actionFire, t.projectNo, t.storedAt, t.name).Scan(&found)
	return found, err
}

// setLikelyTask notes the task that an unconfirmed run has probably submitted.
func setLikelyTask(tx *store.Tx, fireNo int64, taskID string) error {
	_, err := tx.Exec(`UPDATE fires AS f SET task_id = ? WHERE fire_no = ? AND task_id IS NULL AND `+sqlUnconfirmed, taskID, fireNo)
	return err
}

// takeBackTask removes a task from the unconfirmed runs that it was taken for, and returns those.
func takeBackTask(tx *store.Tx, projectNo int64, taskID string) ([]int64, error) {
	nos, err := store.Column[int64](tx, `SELECT fire_no FROM fires INDEXED BY fires_by_status WHERE project_no = ?
		AND status IN ('delivered', 'acked_failed') AND fired_at >= ? AND task_id = ?`, projectNo, tx.Now().Add(-unconfirmedFor), taskID)
	for i := 0; err == nil && i < len(nos); i++ {
		_, err = tx.Exec(`UPDATE fires SET task_id = NULL WHERE fire_no = ?`, nos[i])
	}
	return nos, err
}
