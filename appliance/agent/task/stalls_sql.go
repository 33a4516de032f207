package task

import (
	"time"

	"signalbox/store"
)

const (
	sqlDueAt     = `max(received_at, coalesce(eta, 0))`
	sqlHeldSince = `SELECT name, coalesce(queue, ''), updated_at, ` + sqlDueAt + `, history FROM tasks t INDEXED BY tasks_held
WHERE project_no = ? AND state = 'received' AND ` + sqlDueAt + ` BETWEEN ? AND ? AND engine = 'celery' AND NOT ` + sqlDropped + `
ORDER BY ` + sqlDueAt + ` DESC LIMIT ?`
	sqlRunningTasks = `SELECT engine, name, coalesce(queue, ''), coalesce(worker_name, ''), started_at FROM tasks t INDEXED BY tasks_started
WHERE state = 'started' AND started_at > ? AND project_no = ? AND NOT (` + sqlJudged + `) ORDER BY started_at DESC LIMIT ?`
)

// tasksHeldSince returns Celery's received tasks that came due in the last day, and no later than the time.
func tasksHeldSince(tx store.Reader, projectNo int64, until time.Time) ([]heldTask, error) {
	return store.All(tx, func(row *store.Row) (t heldTask, err error) {
		err = row.Scan(&t.name, &t.queue, &t.updatedAt, &t.dueAt, &t.history)
		return t, err
	}, sqlHeldSince, projectNo, tx.Now().Add(-outageShown), until, maxStallTasks)
}

// runningTasks returns those that started in the last day, the oldest first.
func runningTasks(tx store.Reader, projectNo int64) ([]RunningTask, error) {
	return store.All(tx, func(row *store.Row) (t RunningTask, err error) {
		err = row.Scan(&t.Engine, &t.Name, &t.Queue, &t.Worker, &t.StartedAt)
		return t, err
	}, `SELECT * FROM (`+sqlRunningTasks+`) ORDER BY started_at`, tx.Now().Add(-outageShown), projectNo, maxStallTasks)
}

// oldestRun returns the earliest start of the tasks that still run, if that was in the last day and no later than the time.
func oldestRun(tx store.Reader, projectNo int64, until time.Time) (at time.Time, err error) {
	err = tx.QueryRow(`SELECT started_at FROM tasks t INDEXED BY tasks_started WHERE state = 'started' AND started_at BETWEEN ? AND ?
AND project_no = ? AND NOT (`+sqlJudged+`) ORDER BY started_at LIMIT 1`, tx.Now().Add(-outageShown), until, projectNo).Scan(&at)
	return at, store.NoRowIsZero(err)
}
