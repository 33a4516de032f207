package task

import "signalbox/store"

// An agent cannot set the queue of a retry that is a new message. Celery's follows task_routes, which no agent reports, or else goes
// to the default queue, even if the task's decorator names another. Dramatiq's goes to its actor's queue.
const (
	sqlQueueOfRetries = `SELECT n.queue FROM task_retries x INDEXED BY task_retries_by_name
CROSS JOIN tasks n ON n.project_no = x.project_no AND n.engine = x.engine AND n.task_id = x.new_task_id
WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.task_name = t.name AND n.queue IS NOT NULL`

	// A retry from the task's own queue counts first, because a router can choose by the arguments.
	sqlSeenRetryQueue = `coalesce((` + sqlQueueOfRetries + ` AND x.task_queue = t.queue ORDER BY x.command_no DESC LIMIT 1),
(` + sqlQueueOfRetries + ` ORDER BY x.task_queue DESC, x.command_no DESC LIMIT 1))`

	sqlDefaultOfWorkers = `SELECT k.metadata ->> 'task_default_queue' FROM workers k
WHERE k.project_no = t.project_no AND k.engine = t.engine AND k.metadata ->> 'task_default_queue' <> ''`

	sqlDefaultQueue = `coalesce((` + sqlDefaultOfWorkers + ` AND k.name = t.worker_name), (` + sqlDefaultOfWorkers + ` LIMIT 1))`

	sqlOtherQueue = `iif(t.queue IS NULL, '', coalesce(nullif(coalesce(` + sqlSeenRetryQueue + `, ` + sqlDefaultQueue + `), t.queue), ''))`

	// Tasks have no index by name, so only the project's latest are read.
	sqlNameUsesOtherQueues = `EXISTS (SELECT 1 FROM (SELECT engine, name, queue FROM tasks WHERE project_no = ?1 ORDER BY id DESC LIMIT 1000) o
WHERE o.engine = t.engine AND o.name = t.name AND o.queue <> t.queue)`
)

// recordQueue makes the task's retry evidence of where the next one of its name goes.
func (t RetryTarget) recordQueue(tx *store.Tx, commandNo int64) error {
	_, err := tx.Exec(`UPDATE task_retries SET (task_name, task_queue) =
(SELECT name, queue FROM tasks WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3)
WHERE project_no = ?1 AND engine = ?2 AND task_id = ?3 AND command_no = ?4 AND new_task_id <> task_id`, t.ProjectNo, t.Engine, t.TaskID, commandNo)
	return err
}

// ifToOtherWorkers returns the move, or zero if every worker of the new queue also serves the old one. The task then runs where its
// sender meant it to, as when queues only stand for priorities.
func (t RetryTarget) ifToOtherWorkers(tx store.Reader, move QueueMove) (QueueMove, error) {
	var sameWorkers bool
	err := tx.QueryRow(`SELECT coalesce(min(?3 IN (SELECT value FROM json_each(k.queues))), 0) FROM workers k
WHERE k.project_no = ?1 AND k.engine = ?2 AND k.state = 'online' AND ?4 IN (SELECT value FROM json_each(k.queues))`,
		t.ProjectNo, t.Engine, move.From, move.To).Scan(&sameWorkers)
	if err != nil || sameWorkers {
		return QueueMove{}, err
	}
	return move, nil
}

// ExpectedMove is the move to other workers that a retry of the task would make.
// It needs more evidence than RetryTerms.OtherQueue: an earlier retry, or tasks of the name on several queues. A name that is
// always on one queue may well have a route.
func (t RetryTarget) ExpectedMove(tx store.Reader) (move QueueMove, err error) {
	err = tx.QueryRow(`SELECT t.queue, `+sqlOtherQueue+` FROM tasks t WHERE t.project_no = ?1 AND t.engine = ?2 AND t.task_id = ?3
AND CASE WHEN `+sqlOtherQueue+` = '' THEN 0 WHEN `+sqlSeenRetryQueue+` IS NOT NULL THEN 1 ELSE `+sqlNameUsesOtherQueues+` END`,
		t.ProjectNo, t.Engine, t.TaskID).Scan(&move.From, &move.To)
	if err != nil {
		return QueueMove{}, store.NoRowIsZero(err)
	}
	return t.ifToOtherWorkers(tx, move)
}

// Move is the move to other workers of the retry that made the task.
func (t RetryTarget) Move(tx store.Reader) (move QueueMove, err error) {
	err = tx.QueryRow(`SELECT x.task_queue, n.queue FROM task_retries x INDEXED BY task_retries_by_new_task
CROSS JOIN tasks n ON n.project_no = x.project_no AND n.engine = x.engine AND n.task_id = x.new_task_id
WHERE x.project_no = ? AND x.engine = ? AND x.new_task_id = ? AND x.task_queue <> n.queue LIMIT 1`,
		t.ProjectNo, t.Engine, t.TaskID).Scan(&move.From, &move.To)
	if err != nil {
		return QueueMove{}, store.NoRowIsZero(err)
	}
	return t.ifToOtherWorkers(tx, move)
}
