package watch

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

const (
	sqlDueAt     = `max(received_at, coalesce(eta, 0))`
	sqlHeldSince = `SELECT name, coalesce(queue, ''), updated_at, received_at, eta, history FROM tasks t INDEXED BY tasks_held
WHERE project_no = ? AND state = 'received' AND ` + sqlDueAt + ` BETWEEN ? AND ? AND engine = 'celery' AND NOT ` + task.SQLOverdue + `
AND max(min(created_at, received_at), coalesce(eta, 0)) <= ? ORDER BY ` + sqlDueAt + ` DESC LIMIT ?`
	sqlRunningTasks = `SELECT id, task_id, engine, name, coalesce(queue, ''), coalesce(worker_name, ''), started_at FROM tasks t INDEXED BY tasks_started
WHERE state = 'started' AND started_at > ? AND project_no = ? AND NOT (` + task.SQLJudged + `) ORDER BY started_at DESC LIMIT ?`
)

// tasksHeldSince returns Celery's received tasks of the last day that may have been due at the time.
func tasksHeldSince(tx store.Reader, projectNo int64, until time.Time) ([]heldTask, error) {
	return store.All(tx, func(row *store.Row) (t heldTask, err error) {
		var receivedAt, eta time.Time
		err = row.Scan(&t.name, &t.queue, &t.updatedAt, &receivedAt, &eta, &t.history)
		t.dueAt = clock.Later(clock.Earlier(receivedAt, t.waitsSince()), eta)
		return t, err
	}, sqlHeldSince, projectNo, tx.Now().Add(-task.OutageShown), tx.Now(), until, MaxStallTasks)
}

// runningTasks returns those that started in the last day, the oldest first.
func runningTasks(tx store.Reader, projectNo int64) ([]RunningTask, error) {
	return store.All(tx, func(row *store.Row) (t RunningTask, err error) {
		err = row.Scan(&t.ID, &t.TaskID, &t.Engine, &t.Name, &t.Queue, &t.Worker, &t.StartedAt)
		return t, err
	}, `SELECT * FROM (`+sqlRunningTasks+`) ORDER BY started_at`, tx.Now().Add(-task.OutageShown), projectNo, MaxStallTasks)
}

// namesRunBy returns the names of the newest tasks of a Celery worker.
func namesRunBy(tx store.Reader, projectNo int64, worker string) ([]string, error) {
	return store.Column[string](tx, `SELECT DISTINCT name FROM tasks NOT INDEXED WHERE task_no > (SELECT max(task_no) FROM tasks) - ?
AND project_no = ? AND worker_name = ?`, waitingWindow, projectNo, worker)
}
