package ingest

import (
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

func putFailureReport(tx *store.Tx, taskNo int64, r *FailureReport) error {
	return tx.Do(`REPLACE INTO failure_reports (task_no, route, steps, in_chord, is_first, left_out, is_retried, sealed)
SELECT task_no, ?, ?, ?, ?, ?, EXISTS (SELECT 1 FROM task_retries x WHERE `+retry.SQLRetryOfTask+`), ? FROM tasks t WHERE task_no = ?`,
		r.Route, int64(r.Steps), r.Chord, r.First, r.LeftOut, r.Sealed, taskNo)
}

// setExactRun records how far the run of the task's latest exact retry has come, unless that has ended or was never sent.
func setExactRun(tx *store.Tx, ev *ingestEvent) (found bool, err error) {
	res, err := tx.Exec(`UPDATE task_retries SET end_state = ?4, state = 'retried', new_task_id = task_id
WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3 AND coalesce(end_state, 'started') = 'started' AND command_no = (SELECT max(x.command_no)
FROM task_retries x WHERE x.project_no = ?1 AND x.engine = ?2 AND x.task_id = ?3 AND x.is_exact AND x.state IN ('in_progress', 'retried', 'unconfirmed')
AND NOT EXISTS (SELECT 1 FROM commands c WHERE c.command_no = x.command_no AND c.dispatched_at IS NULL))`,
		ev.ProjectNo, ev.Engine, ev.TaskID, task.StateOf(ev.Kind))
	return res.RowsAffected() > 0, err
}

// noteSteps stands in for the report of a task that a worker has taken, because one that is lost with its worker gets none.
func noteSteps(tx *store.Tx, taskNo int64) error {
	return tx.Do(`INSERT OR IGNORE INTO failure_reports (task_no, route, steps, in_chord, is_first, left_out, is_retried)
VALUES (?, '', 1, 0, 1, `+retry.SQLNoFailure+`, 0)`, taskNo)
}

func deleteFailureReport(tx *store.Tx, taskNo int64) error {
	return tx.Do(`DELETE FROM failure_reports WHERE task_no = ?`, taskNo)
}
