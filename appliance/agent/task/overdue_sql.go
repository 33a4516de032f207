package task

import (
	"time"

	"signalbox/store"
)

const (
	overdueMark = "overdue"
	// sqlOverdue holds when the task t was marked as overdue, and there has been no news of it since. Celery may announce the receipt
	// of a next attempt before the retry, which leaves the task in that state. A solo pool announces no receipt during a task.
	sqlOverdue = `(t.state IN ('pending', 'received', 'retry') AND t.lost_reason IS '` + overdueMark + `' AND t.lost_at > t.updated_at)`
)

// selectReserved returns the tasks with these ids that wait in a worker, are not marked as overdue, and have had no news since the time.
func selectReserved(tx store.Reader, projectNo int64, taskIDs []string, quietSince time.Time) ([]heldTask, error) {
	list, err := store.JSONText(taskIDs)
	if err != nil {
		return nil, err
	}
	return store.All(tx, func(row *store.Row) (t heldTask, err error) {
		err = row.Scan(&t.no, &t.name, &t.queue, &t.updatedAt, &t.history)
		return t, err
	}, `SELECT t.task_no, t.name, coalesce(t.queue, ''), t.updated_at, t.history FROM json_each(?) j
CROSS JOIN tasks t ON t.project_no = ? AND t.engine = 'celery' AND t.task_id = j.value
WHERE +t.state IN ('received', 'retry') AND +t.updated_at < ? AND NOT `+sqlOverdue, list, projectNo, quietSince)
}

// unannouncedTask has no number if Signalbox has not heard of it at all.
type unannouncedTask struct {
	heldTask
	taskID string
}

// selectUnannounced returns the tasks with these ids that no worker has reported, and that are not marked as overdue.
func selectUnannounced(tx store.Reader, projectNo int64, taskIDs []string) ([]unannouncedTask, error) {
	if len(taskIDs) == 0 {
		return nil, nil
	}
	list, err := store.JSONText(taskIDs)
	if err != nil {
		return nil, err
	}
	return store.All(tx, func(row *store.Row) (t unannouncedTask, err error) {
		err = row.Scan(&t.taskID, &t.no, &t.updatedAt)
		return t, err
	}, `SELECT j.value, coalesce(t.task_no, 0), t.updated_at FROM json_each(?) j
LEFT JOIN tasks t ON t.project_no = ? AND t.engine = 'celery' AND t.task_id = j.value
WHERE t.task_no IS NULL OR t.state = 'pending' AND `+sqlOverdue+` IS NOT TRUE`, list, projectNo)
}

// CountUnannouncedOverdue counts those of OverdueSince that no worker has reported receiving.
func CountUnannouncedOverdue(tx store.Reader, projectNo int64, since time.Time) (int64, error) {
	s, err := sumUnretried(tx, projectNo, sqlOverdue+` AND t.state = 'pending'`, since)
	return s.Tasks, err
}

// OverdueSince sums up the tasks that became overdue since the time, still are, and have not been retried or cancelled.
// lastReceipt is when the last of them was received.
func OverdueSince(tx store.Reader, projectNo int64, since time.Time) (s LostSummary, lastReceipt time.Time, err error) {
	s, err = sumUnretried(tx, projectNo, sqlOverdue, since)
	if err != nil || s.Tasks == 0 {
		return s, lastReceipt, err
	}
	err = tx.QueryRow(`SELECT max(t.updated_at) FROM tasks t `+sqlJudgedSince+sqlOverdue, projectNo, since).Scan(&lastReceipt)
	return s, lastReceipt, err
}
