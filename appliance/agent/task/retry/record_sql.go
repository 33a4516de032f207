package retry

import (
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// SQLNamedRetry selects, of the rows x of task_retries, those of the tasks that their command names.
const SQLNamedRetry = `x.named_task_id = x.task_id`

const sqlBeginRetry = `WITH RECURSIVE same_work (id) AS (SELECT ?3 UNION SELECT x.new_task_id FROM same_work w
CROSS JOIN task_retries x ON x.project_no = ?1 AND x.engine = ?2 AND x.task_id = w.id WHERE +x.new_task_id IS NOT NULL
AND NOT EXISTS (SELECT 1 FROM tasks t WHERE ` + SQLRetryOfTask + ` AND ` + sqlOfEarlierRun + `))
INSERT INTO task_retries (project_no, engine, task_id, command_no, named_task_id, state, task_finished_at, task_received_at, is_exact, task_state)
SELECT ?1, ?2, w.id, ?4, ?3, 'in_progress', s.finished_at, s.received_at, ?5 AND w.id = ?3, s.state
FROM same_work w LEFT JOIN tasks s ON s.project_no = ?1 AND s.engine = ?2 AND s.task_id = w.id
WHERE true ON CONFLICT DO UPDATE SET named_task_id = ?3 WHERE task_retries.task_id = ?3`

// Begin records that a new command retries the task. It also counts for the tasks that earlier retries made, which are the same work:
// otherwise a failed first retry would be retried after the second has succeeded.
func (t Target) Begin(tx *store.Tx, commandNo int64, isExact bool) error {
	err := tx.Do(sqlBeginRetry, t.ProjectNo, t.Engine, t.TaskID, commandNo, isExact)
	if err == nil {
		err = tx.Do(`UPDATE failure_reports SET is_retried = 1 WHERE NOT is_retried
AND task_no = (SELECT task_no FROM tasks WHERE project_no = ? AND engine = ? AND task_id = ?)`, t.ProjectNo, t.Engine, t.TaskID)
	}
	return err
}

// Withdraw records that the command skips the task after all.
func (t Target) Withdraw(tx *store.Tx, commandNo int64) error {
	return tx.Do(`DELETE FROM task_retries WHERE command_no = ? AND named_task_id = ?`, commandNo, t.TaskID)
}

// Report records the agent's result for the task, even a late one. A confirmed retry stays confirmed.
func (t Target) Report(tx *store.Tx, commandNo int64, state State, newTaskID string) error {
	err := tx.Do(`UPDATE task_retries SET state = ?, new_task_id = ? WHERE command_no = ? AND named_task_id = ? AND state <> 'retried'`,
		string(state), store.OrNull(newTaskID), commandNo, t.TaskID)
	if err != nil || newTaskID == "" || newTaskID == t.TaskID {
		return err
	}
	if err := t.recordQueue(tx, commandNo); err != nil {
		return err
	}
	return PassOnHiddenArguments(tx, t.ProjectNo, t.Engine, newTaskID)
}

// EndRetries gives a state to the tasks of a command for which no result has come.
func EndRetries(tx *store.Tx, commandNo int64, state State) error {
	return tx.Do(`UPDATE task_retries SET state = ? WHERE command_no = ? AND state = 'in_progress'`, string(state), commandNo)
}

// Targets lists the tasks of a command.
func Targets(tx store.Reader, commandNo int64) ([]Target, error) {
	return store.All(tx, func(row *store.Row) (t Target, err error) {
		err = row.Scan(&t.ProjectNo, &t.Engine, &t.TaskID)
		return t, err
	}, `SELECT project_no, engine, task_id FROM task_retries x WHERE command_no = ? AND `+SQLNamedRetry, commandNo)
}

// MarkRetriesUnknown records after a restore that any failed or missing task may have been retried since the backup.
func MarkRetriesUnknown(tx *store.Tx) error {
	const from = `SELECT project_no, engine, task_id, 0, task_id, 'unknown', finished_at FROM tasks t WHERE `
	return tx.Do(`INSERT OR REPLACE INTO task_retries (project_no, engine, task_id, command_no, named_task_id, state, task_finished_at) ` +
		from + `state = 'failure' UNION ALL ` + from + task.SQLMissing)
}
