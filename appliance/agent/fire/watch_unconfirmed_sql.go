package fire

import (
	"signalbox/appliance/agent/command"
	"signalbox/store"
)

// soughtRuns returns the unconfirmed runs of all projects that may need attention with what they were sent, newest first.
func soughtRuns(tx store.Reader) ([]soughtRun, error) {
	since := tx.Now().Add(-missingFor)
	return store.All(tx, func(row *store.Row) (r soughtRun, err error) {
		err = row.Scan(&r.no, &r.projectNo, &r.sentAt, &r.sent.Engine, &r.sent.TaskName, &r.sent.Args, &r.sent.Kwargs)
		return r, err
	}, `SELECT f.fire_no, f.project_no, c.issued_at, c.payload ->> 'engine', c.payload ->> 'task_name', c.payload -> 'args', c.payload -> 'kwargs'
		FROM fires f INDEXED BY fires_by_status`+whereMissing+` AND `+sqlUnconfirmed+`
		AND f.project_no IN (SELECT project_no FROM projects WHERE is_active = ?1)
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
		ORDER BY fired_at DESC LIMIT 1`, t.projectNo, t.storedAt.Add(-missingFor-longestWait), t.storedAt, t.taskID).Scan(&found)
	return found, store.NoRowIsZero(err)
}

// awaitsResults reports whether a run of the task that was issued before it was stored has no result yet.
func awaitsResults(tx store.Reader, t sighting) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM commands INDEXED BY commands_open WHERE `+command.ActiveCommands+`
		AND action = ? AND project_no = ? AND issued_at <= ? AND payload ->> 'task_name' = ?)`,
		actionFire, t.projectNo, t.storedAt, t.name)
}

// setLikelyTask notes the task that an unconfirmed run has probably submitted.
func setLikelyTask(tx *store.Tx, fireNo int64, taskID string) error {
	return tx.Do(`UPDATE fires AS f SET task_id = ? WHERE fire_no = ? AND task_id IS NULL AND `+sqlUnconfirmed, taskID, fireNo)
}

// takeBackTask removes a task from the unconfirmed runs that it was taken for, and returns those.
func takeBackTask(tx *store.Tx, projectNo int64, taskID string) ([]int64, error) {
	nos, err := store.Column[int64](tx, `SELECT fire_no FROM fires INDEXED BY fires_by_status WHERE project_no = ?
		AND status IN ('delivered', 'acked_failed') AND fired_at >= ? AND task_id = ?`, projectNo, tx.Now().Add(-missingFor), taskID)
	for i := 0; err == nil && i < len(nos); i++ {
		err = tx.Do(`UPDATE fires SET task_id = NULL WHERE fire_no = ?`, nos[i])
	}
	return nos, err
}
