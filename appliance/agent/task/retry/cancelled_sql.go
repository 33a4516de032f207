package retry

import (
	"time"

	"signalbox/store"
)

// sqlChain defines chain as the task ?3 and the tasks that were made by retrying it, or by retrying those.
const sqlChain = `WITH RECURSIVE chain (id) AS (SELECT ?3 UNION SELECT x.new_task_id FROM chain
CROSS JOIN task_retries x ON x.project_no = ?1 AND x.engine = ?2 AND x.task_id = chain.id
WHERE +x.new_task_id IS NOT NULL AND ` + SQLNamedRetry + `) `

// ChainTask is a task in a chain of retries.
type ChainTask struct {
	Target
	State string // "" if no event has reported it
}

// Chain lists the task itself, and then the tasks that were made by retrying it, or by retrying those.
func (t Target) Chain(tx store.Reader) ([]ChainTask, error) {
	return store.All(tx, func(row *store.Row) (ChainTask, error) {
		link := ChainTask{Target: t}
		err := row.Scan(&link.TaskID, &link.State)
		return link, err
	}, sqlChain+`SELECT chain.id, coalesce((SELECT state FROM tasks WHERE project_no = ?1 AND engine = ?2 AND task_id = chain.id), '')
FROM chain`, t.ProjectNo, t.Engine, t.TaskID)
}

// MarkCancelled records that a user no longer wants the task or the rest of its Chain, whether or not the command stops anything.
func (t Target) MarkCancelled(tx *store.Tx, commandNo int64) error {
	return tx.Do(sqlChain+`INSERT INTO cancelled_tasks (project_no, engine, task_id, command_no) SELECT ?1, ?2, id, ?4 FROM chain
WHERE true ON CONFLICT DO UPDATE SET command_no = max(command_no, ?4)`, t.ProjectNo, t.Engine, t.TaskID, commandNo)
}

// WatchForRun records what is known of a task that MarkCancelled has just marked, so that MissedCancels can tell a later run from it.
func (t Target) WatchForRun(tx *store.Tx) error {
	const ofTask = ` WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3`
	return tx.Do(`UPDATE cancelled_tasks SET known_start = (SELECT started_at FROM tasks`+ofTask+`),
watched_since = iif((SELECT state FROM tasks`+ofTask+`) IN ('success', 'failure', 'revoked'), NULL, ?4)`+ofTask,
		t.ProjectNo, t.Engine, t.TaskID, tx.Now())
}

// A start that was known does not count, even if the worker's clock dates it after the cancel. One that was reported late counts if
// the task went on to succeed.
const sqlRunsAfterCancels = `SELECT t.engine, t.task_id, t.name, t.state, x.watched_since,
max(x.watched_since, coalesce(t.started_at, t.finished_at, 0)) AS ran_at
FROM cancelled_tasks x CROSS JOIN tasks t ON t.project_no = x.project_no AND t.engine = x.engine AND t.task_id = x.task_id
WHERE x.project_no = ? AND x.watched_since IS NOT NULL AND ran_at > ?
AND (t.started_at > x.watched_since AND t.started_at IS NOT x.known_start OR t.state = 'success' AND x.known_start IS NULL)
ORDER BY ran_at DESC, t.task_id`

func runsAfterCancels(tx store.Reader, projectNo int64, since time.Time) ([]MissedCancel, error) {
	return store.All(tx, func(row *store.Row) (m MissedCancel, err error) {
		err = row.Scan(&m.Engine, &m.TaskID, &m.Name, &m.State, &m.CancelledAt, &m.RanAt)
		return m, err
	}, sqlRunsAfterCancels, projectNo, since)
}

// CancelledBy returns the command that has cancelled the task; 0 if there is none.
func (t Target) CancelledBy(tx store.Reader) (commandNo int64, err error) {
	err = tx.QueryRow(`SELECT command_no FROM cancelled_tasks WHERE project_no = ? AND engine = ? AND task_id = ?`,
		t.ProjectNo, t.Engine, t.TaskID).Scan(&commandNo)
	return commandNo, store.NoRowIsZero(err)
}

// IsRunCancelled reports whether the task is still in the run during which a user cancelled it.
func (t Target) IsRunCancelled(tx store.Reader) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM cancelled_tasks x CROSS JOIN tasks t USING (project_no, engine, task_id)
WHERE x.project_no = ? AND x.engine = ? AND x.task_id = ? AND t.state = 'started' AND t.started_at = x.known_start)`,
		t.ProjectNo, t.Engine, t.TaskID)
}

// LiftCancels forgets the cancels of the tasks that a new command retries. A cancel that is found later is therefore newer than it.
func LiftCancels(tx *store.Tx, commandNo int64) error {
	return tx.Do(`DELETE FROM cancelled_tasks WHERE (project_no, engine, task_id) IN
(SELECT project_no, engine, task_id FROM task_retries x WHERE command_no = ? AND `+SQLNamedRetry+`)`, commandNo)
}

// UnsettledRetries lists the commands that retry the task and are open or unconfirmed.
func (t Target) UnsettledRetries(tx store.Reader) ([]int64, error) {
	return store.Column[int64](tx, `SELECT x.command_no FROM task_retries x CROSS JOIN commands c ON c.command_no = x.command_no
WHERE x.project_no = ? AND x.engine = ? AND x.task_id = ? AND x.state IN ('in_progress', 'unconfirmed') AND `+SQLNamedRetry,
		t.ProjectNo, t.Engine, t.TaskID)
}
