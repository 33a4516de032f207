package command

import (
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

// selectSkip reads a command's options from its payload. They are on by default in a bulk_retry.
func selectSkip(tx store.Reader, no int64) (skip retry.Skip, err error) {
	err = tx.QueryRow(`SELECT coalesce(payload ->> '`+action.FieldSkipRetried+`', action = 'bulk_retry'),
coalesce(payload ->> '`+action.FieldSkipUnconfirmed+`', action = 'bulk_retry') FROM commands WHERE command_no = ? AND json_valid(payload)`, no).
		Scan(&skip.Retried, &skip.Unconfirmed)
	return skip, store.NoRowIsZero(err)
}

// succeededMeanwhile reports whether a task has succeeded that a bulk retry chose in another state.
func succeededMeanwhile(tx store.Reader, t retry.Target, parentNo int64) (succeeded bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM tasks t, bulk_retries b WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?
AND t.state = 'success' AND b.command_no = ? AND b.filter ->> 'state' IS NOT 'success')`, t.ProjectNo, t.Engine, t.TaskID, parentNo)
}

func selectTaskIDs(tx store.Reader, projectNo int64, engine string, f task.Filter) ([]string, error) {
	var q store.Where
	task.MatchTasks(&q, projectNo, f)
	q.Equal("+t.engine", engine)
	return store.Column[string](tx, q.Text(`SELECT t.task_id FROM tasks t`)+` ORDER BY t.id LIMIT ?`, append(q.Args, action.MaxTaskIDs)...)
}

// LastExactRun is the number of the latest exact retry of a task that has begun to run; 0 if none has. Such a retry keeps the task's
// id, and late copies can redate a Celery task's end, so only this tells one of its failures from the next.
func LastExactRun(tx store.Reader, t retry.Target) (commandNo int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(+command_no), 0) FROM task_retries WHERE project_no = ? AND engine = ? AND task_id = ?
AND end_state IS NOT NULL`, t.ProjectNo, t.Engine, t.TaskID)
}

// sqlAwaitsProbe holds for a retry that waits for the result backend.
const sqlAwaitsProbe = `(probe_no IS NOT NULL AND EXISTS (SELECT 1 FROM commands q WHERE q.command_no = commands.probe_no AND ` + ActiveCommands + `))`

func awaitsProbe(tx store.Reader, no int64) (waits bool, err error) {
	return store.Scalar[bool](tx, `SELECT `+sqlAwaitsProbe+` FROM commands WHERE command_no = ?`, no)
}

func setProbe(tx *store.Tx, retryNo, probeNo int64) error {
	return tx.Do(`UPDATE commands SET probe_no = ? WHERE command_no = ?`, probeNo, retryNo)
}

// retryBehind finds the pending retry that waits for the probe; 0 if none does.
func retryBehind(tx store.Reader, probe Command) (no int64, err error) {
	err = tx.QueryRow(`SELECT command_no FROM commands INDEXED BY commands_retries WHERE project_no = ? AND action = 'retry_task'
		AND target_id = ? AND probe_no = ? AND status = 'pending'`, probe.ProjectNo, probe.TargetID, probe.No).Scan(&no)
	return no, store.NoRowIsZero(err)
}
