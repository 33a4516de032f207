package records

import (
	"database/sql"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// tasksOfRoot returns the tasks whose root is rootID, and the root itself, in order of arrival.
func tasksOfRoot(tx store.Reader, projectNo int64, engine, rootID string, limit int) ([]Node, error) {
	const text = `SELECT task_id, name, state, parent_task_id, root_task_id, received_at, started_at, finished_at, runtime_ms FROM (
SELECT * FROM tasks WHERE project_no = ?1 AND root_task_id = ?3 AND root_task_id IS NOT NULL AND engine = ?2
UNION SELECT * FROM tasks WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3) ORDER BY task_no LIMIT ?4`
	return store.All(tx, func(row *store.Row) (n Node, err error) {
		var received, started, finished sql.NullInt64
		err = row.Scan(&n.TaskID, &n.Name, &n.State, &n.ParentTaskID, &n.RootTaskID, &received, &started, &finished, &n.RuntimeMS)
		n.ReceivedAt, n.StartedAt, n.FinishedAt = task.OptionalTime(received), task.OptionalTime(started), task.OptionalTime(finished)
		return n, err
	}, text, projectNo, engine, rootID, limit)
}

const sqlPruneTasksScan = `SELECT t.task_no, t.id, t.updated_at,
EXISTS (SELECT 1 FROM events e WHERE e.task_no = t.task_no) OR EXISTS (SELECT 1 FROM event_block_tasks b WHERE b.task_no = t.task_no)
FROM tasks t WHERE t.project_no = ? AND t.id > ? AND t.id < ? ORDER BY t.id LIMIT ?`

const sqlDeleteTaskNo = `DELETE FROM tasks WHERE task_no = ?`

// pruneTasks looks at the scan next tasks in (after, before), oldest first, and removes those that were not changed
// since the cutoff and have no events left. next is the last one looked at, the nil UUID at the end.
func pruneTasks(tx *store.Tx, projectNo int64, cutoff time.Time, after, before uuid.UUID, scan int) (removed int, next uuid.UUID, err error) {
	var gone []int64
	seen := 0
	err = store.Each(tx, func(row *store.Row) error {
		var no int64
		var updated time.Time
		var events bool
		if err := row.Scan(&no, &next, &updated, &events); err != nil {
			return err
		}
		if seen++; !events && updated.Before(cutoff) {
			gone = append(gone, no)
		}
		return nil
	}, sqlPruneTasksScan, projectNo, after, before, scan)
	if err != nil {
		return 0, next, err
	}
	for _, no := range gone {
		if err := tx.Do(sqlDeleteTaskNo, no); err != nil {
			return 0, next, err
		}
	}
	if seen < scan {
		next = uuid.Nil
	}
	return len(gone), next, nil
}
