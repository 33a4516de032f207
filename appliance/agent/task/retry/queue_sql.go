package retry

import "signalbox/store"

// sqlOtherQueue is the queue to which a rebuilt retry of the task t is known to go instead of its own. An agent cannot set that queue,
// so it is the one that the task's worker has reported, or else the one of the last such retry of the same name and queue.
const sqlOtherQueue = `iif(t.queue IS NULL, '', coalesce(nullif(coalesce((SELECT nullif(route, '') FROM failure_reports WHERE task_no = t.task_no),
(SELECT n.queue FROM task_retries x INDEXED BY task_retries_by_name
CROSS JOIN tasks n ON n.project_no = x.project_no AND n.engine = x.engine AND n.task_id = x.new_task_id
WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.task_name = t.name AND x.task_queue = t.queue AND n.queue IS NOT NULL
ORDER BY x.command_no DESC LIMIT 1)), t.queue), ''))`

// recordQueue makes the task's retry evidence of where the next one of its name goes.
func (t Target) recordQueue(tx *store.Tx, commandNo int64) error {
	return tx.Do(`UPDATE task_retries SET (task_name, task_queue) =
(SELECT name, queue FROM tasks WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3)
WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3 AND command_no = ?4 AND new_task_id <> task_id`, t.ProjectNo, t.Engine, t.TaskID, commandNo)
}

// Move is how the retry that made the task has changed queues.
func (t Target) Move(tx store.Reader) (move QueueMove, err error) {
	err = tx.QueryRow(`SELECT x.task_queue, n.queue FROM task_retries x INDEXED BY task_retries_by_new_task
CROSS JOIN tasks n ON n.project_no = x.project_no AND n.engine = x.engine AND n.task_id = x.new_task_id
WHERE x.project_no = ? AND x.engine = ? AND x.new_task_id = ? AND x.task_queue <> n.queue LIMIT 1`,
		t.ProjectNo, t.Engine, t.TaskID).Scan(&move.From, &move.To)
	return move, store.NoRowIsZero(err)
}
