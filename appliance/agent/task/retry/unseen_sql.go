package retry

import (
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// countUnseenWaiting is how many more tasks Celery's queues hold than are known to wait. Other engines report each task as it is sent.
func countUnseenWaiting(tx store.Reader, projectNo int64, engine string) (n int, err error) {
	return store.Scalar[int](tx, `SELECT iif(waiting > 0, waiting - (SELECT count(*) FROM
		(SELECT state FROM tasks WHERE project_no = ?1 ORDER BY id DESC LIMIT ?3) WHERE state = 'pending'), 0)
		FROM (SELECT coalesce(sum(pending_count), 0) AS waiting FROM queues WHERE project_no = ?1 AND engine = ?2 AND engine = 'celery')`,
		projectNo, engine, maxLaterCalls)
}

// sqlQueuesOfTask is the task's queue. If nobody has named that, it is those of its worker, or else all.
const sqlQueuesOfTask = `SELECT q.name, coalesce(q.pending_count, 0) AS waiting, ` + task.SQLCountedAt + ` AS counted_at FROM tasks t
JOIN queues q ON q.project_no = t.project_no AND q.engine = t.engine
LEFT JOIN workers w ON w.project_no = t.project_no AND w.engine = t.engine AND w.name = t.worker_name AND w.queues <> '[]'
WHERE t.project_no = ?1 AND t.id = ?2
AND coalesce(q.name = t.queue, w.queues IS NULL OR q.name IN (SELECT value FROM json_each(w.queues)))`

// sqlIsOfOwnQueue is true of a task n of the one queue in own. A task whose queue nobody has named must have come from there if no other
// queue exists, or if its worker serves no other.
const sqlIsOfOwnQueue = `coalesce(n.queue = (SELECT name FROM own),
(SELECT count(*) FROM queues WHERE project_no = ?1 AND engine = ?3) = 1
OR n.worker_name IN (SELECT name FROM workers WHERE project_no = ?1 AND engine = ?3
	AND json_array_length(queues) = 1 AND queues ->> 0 = (SELECT name FROM own)))`

func selectUnseen(tx store.Reader, c call) (u Unseen, err error) {
	err = tx.QueryRow(`WITH own AS MATERIALIZED (`+sqlQueuesOfTask+`)
		SELECT iif(waiting > 0, max(0, waiting - (SELECT count(*) FROM
			(SELECT state, queue FROM tasks WHERE project_no = ?1 ORDER BY id DESC LIMIT ?4)
			WHERE state = 'pending' AND (queue IS NULL OR queue IN (SELECT name FROM own)))), 0),
		counted_at,
		iif(waiting > 0 AND queues = 1,
			(SELECT count(*) FROM tasks n WHERE n.project_no = ?1 AND n.id > ?2 AND +n.engine = ?3 AND `+sqlIsOfOwnQueue+`), 0)
		FROM (SELECT coalesce(sum(waiting), 0) AS waiting, max(counted_at) AS counted_at, count(*) AS queues FROM own)`,
		c.ProjectNo, c.id, c.Engine, maxLaterCalls).Scan(&u.Tasks, &u.CountedAt, &u.Arrived)
	return u, err
}
