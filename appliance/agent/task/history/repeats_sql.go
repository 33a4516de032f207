package history

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
	"signalbox/store"
)

func setRepeats(tx *store.Tx, taskNo int64, r Repeats) error {
	return tx.Do(`UPDATE tasks SET repeated_at = ?2, repeated_starts = ?3, repeated_successes = ?4
WHERE task_no = ?1 AND coalesce(repeated_at, ?2) IS NOT NULL`, taskNo, r.LastAt, r.Starts, r.Successes)
}

// selectResendings reports whether the task's parent is no older than itself and has started since the time, and counts how often a
// worker has given the task back. The parent comes from the last receipt, because a task's row never names the task itself.
func selectResendings(tx store.Reader, taskNo int64, since time.Time) (hasLaterParent bool, rejections int, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM tasks p WHERE p.project_no = t.project_no AND p.engine = t.engine
AND p.task_id = (SELECT iif(json_valid(payload), payload ->> 'parent_task_id', NULL) FROM events WHERE task_no = ?1
	AND kind = 'task.received' ORDER BY event_no DESC LIMIT 1)
AND (p.task_no = t.task_no OR p.task_no > t.task_no AND p.started_at > ?2)),
(SELECT count(*) FROM events WHERE task_no = ?1 AND kind = 'task.rejected') FROM tasks t WHERE t.task_no = ?1`,
		taskNo, since).Scan(&hasLaterParent, &rejections)
	return hasLaterParent, rejections, err
}

// selectSends counts the task's sent events, which Celery publishes only with task_send_sent_event. It leaves out packed ones.
func selectSends(tx store.Reader, taskNo int64) (n int, lastAt time.Time, err error) {
	err = tx.QueryRow(`SELECT count(*), max(occurred_at) FROM events WHERE task_no = ? AND kind = 'task.sent'`, taskNo).Scan(&n, &lastAt)
	return n, lastAt, err
}

// selectLastReceipts returns the payloads of up to n, the latest first. Damage to packed events must not stop ingest.
func selectLastReceipts(tx store.Reader, taskNo int64, n int) ([][]byte, error) {
	payloads, err := store.Column[[]byte](tx, `SELECT CAST(payload AS BLOB) FROM events WHERE task_no = ? AND kind = 'task.received'
ORDER BY event_no DESC LIMIT ?`, taskNo, n)
	if err != nil || len(payloads) == n {
		return payloads, err
	}
	err = packed.EachEvent(tx, taskNo, 0, 0, func(blockNo int64, e *eventblock.Event) error {
		if e.Kind != task.KindReceived {
			return nil
		}
		b, err := packed.Read(tx, blockNo)
		if err != nil {
			return err
		}
		payloads = append(payloads, b.PayloadAt(e.No))
		if len(payloads) == n {
			return store.ErrStop
		}
		return nil
	})
	if packed.IsDamaged(err) {
		return payloads, nil
	}
	return payloads, err
}

const sqlRepeating = `SELECT id, engine, task_id, name, repeated_starts, repeated_successes, last_at, tasks, first_at FROM (SELECT id, engine,
task_id, name, repeated_starts, repeated_successes, max(repeated_at) OVER same AS last_at, count(*) OVER same AS tasks,
min(max(created_at, coalesce(eta, 0))) OVER same AS first_at, row_number() OVER (same ORDER BY repeated_starts DESC, task_no) AS place
FROM tasks INDEXED BY tasks_repeated WHERE project_no = ? AND repeated_at > ?
AND (repeated_successes >= ? OR state NOT IN ('success', 'failure', 'revoked')) WINDOW same AS (PARTITION BY name)) WHERE place = 1`

// RepeatingTasks returns one task for each name that repeats. A loop is over once its task has ended.
func RepeatingTasks(tx store.Reader, projectNo int64) ([]RepeatingTask, error) {
	return store.All(tx, func(row *store.Row) (t RepeatingTask, err error) {
		err = row.Scan(&t.ID, &t.Engine, &t.TaskID, &t.Name, &t.Starts, &t.Successes, &t.LastAt, &t.Tasks, &t.FirstAt)
		return t, err
	}, sqlRepeating, projectNo, tx.Now().Add(-RepeatsShown), duplicateSuccesses)
}

// StateAndRepeats reads how a task stands. The state is empty if there is no such task.
func StateAndRepeats(tx store.Reader, projectNo int64, engine, taskID string) (state string, r Repeats, err error) {
	err = tx.QueryRow(`SELECT state, repeated_at, coalesce(repeated_starts, 0), coalesce(repeated_successes, 0) FROM tasks
WHERE project_no = ? AND engine = ? AND task_id = ?`, projectNo, engine, taskID).Scan(&state, &r.LastAt, &r.Starts, &r.Successes)
	return state, r, store.NoRowIsZero(err)
}
