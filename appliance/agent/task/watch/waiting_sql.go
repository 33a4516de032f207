package watch

import (
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// selectDueTasks returns, by project, the waiting tasks that were due by the time and are not marked, among the newest whose number is
// above after. It also returns where the next search may begin. Tasks that have been due for too long are left alone.
func selectDueTasks(tx store.Reader, after int64, dueBy time.Time) (due map[int64][]heldTask, next int64, err error) {
	if err := tx.QueryRow(`SELECT coalesce(max(task_no), 0) FROM tasks`).Scan(&next); err != nil {
		return nil, after, err
	}
	due = map[int64][]heldTask{}
	err = store.Each(tx, func(row *store.Row) error {
		var t heldTask
		var projectNo int64
		var isWaiting bool
		err := row.Scan(&t.no, &projectNo, &t.taskID, &t.name, &t.queue, &t.updatedAt, &t.dueAt, &t.history, &isWaiting)
		next = min(next, t.no-1)
		if isWaiting && t.dueAt.Before(dueBy) {
			due[projectNo] = append(due[projectNo], t)
		}
		return err
	}, `SELECT task_no, project_no, task_id, name, coalesce(queue, ''), updated_at, max(updated_at, coalesce(eta, 0)) AS due_at, history,
state <> 'started' AND `+task.SQLOverdue+` IS NOT TRUE FROM tasks t NOT INDEXED
WHERE task_no > ? AND engine = 'celery' AND state IN ('pending', 'received', 'started', 'retry') AND due_at > ?`,
		max(after, next-waitingWindow), tx.Now().Add(-followMissingFor))
	return due, next, err
}

// selectWaitingCounts returns the depths of Celery's queues that the server has counted, and their sum under "".
func selectWaitingCounts(tx store.Reader, projectNo int64) (map[string]int64, error) {
	counts := map[string]int64{}
	return counts, store.Each(tx, func(row *store.Row) error {
		var queue string
		var n int64
		err := row.Scan(&queue, &n)
		counts[queue] = n
		counts[""] += n
		return err
	}, `SELECT name, pending_count FROM queues WHERE project_no = ? AND engine = 'celery' AND counted_at IS NOT NULL`, projectNo)
}

// unreportedUntil is for a project without Celery's events. It is now if no agent has reported a run, as when workers lack -E.
func unreportedUntil(tx store.Reader, projectNo int64) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT iif(EXISTS (SELECT 1 FROM workers WHERE project_no = ?1 AND engine = 'celery' AND processed > 0)
OR EXISTS (SELECT 1 FROM tasks INDEXED BY tasks_started WHERE state = 'started' AND project_no = ?1 AND engine = 'celery'), NULL, ?2)`,
		projectNo, tx.Now())
}

// gapsSince reports whether Celery's events have had a gap since the time, and whether one had another cause than a stop of the server.
func gapsSince(tx store.Reader, projectNo int64, at time.Time) (hasGap, hasOutage bool, err error) {
	err = tx.QueryRow(`SELECT count(*) > 0, count(*) FILTER (WHERE cause <> ?) > 0 FROM event_stream_gaps WHERE project_no = ? AND until > ?`,
		task.ServerStopped, projectNo, at).Scan(&hasGap, &hasOutage)
	return hasGap, hasOutage, err
}

// AnyUnannounced reports whether one of these reserved tasks may be running without an event. One with an ETA was announced when it
// was received.
func AnyUnannounced(tx store.Reader, projectNo int64, taskIDs []string) (found bool, err error) {
	list, err := store.JSONText(taskIDs)
	if err != nil {
		return false, err
	}
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM json_each(?1) j LEFT JOIN tasks t ON t.project_no = ?2 AND t.engine = 'celery'
AND t.task_id = j.value WHERE t.task_no IS NULL OR (t.state IN ('pending', 'retry') OR t.state = 'received' AND t.eta IS NOT NULL)
AND coalesce(t.eta, 0) <= ?3 AND `+task.SQLOverdue+` IS NOT TRUE)`, list, projectNo, tx.Now())
}

// markUnaccounted skips the tasks of which there has been news. With ask, LossWatch looks for the results of the Unknown ones.
func markUnaccounted(tx *store.Tx, tasks []unaccounted, ask bool) (err error) {
	for i := 0; err == nil && i < len(tasks); i++ {
		t := &tasks[i]
		if t.isOverdue { // The mark is for no start, so none that follows is taken for lost.
			err = tx.Do(`UPDATE tasks SET lost_at = ?, lost_reason = 'overdue', lost_run = NULL, missing_at = NULL
WHERE task_no = ? AND updated_at = ?`, tx.Now(), t.no, t.updatedAt)
			continue
		}
		err = tx.Do(`UPDATE tasks SET state = 'unknown', updated_at = ?1, lost_run = started_at, missing_at = iif(?4 AND ?5, ?1, NULL),
lost_at = iif(?4, ?1, NULL), lost_reason = iif(?4, 'in_gap', NULL), probed_at = NULL, broker_loss = iif(?4 AND ?6, ?1, NULL)
WHERE task_no = ?2 AND updated_at = ?3`, tx.Now(), t.no, t.updatedAt, !t.isExplained, ask, t.mayBeLost)
	}
	return err
}

// selectMarks reports whether the task is overdue, may not have run, or may have died with its worker in a gap.
func selectMarks(tx store.Reader, taskNo int64) (isOverdue, isUnstarted, isCutOff bool, err error) {
	err = tx.QueryRow(`SELECT `+task.SQLOverdue+` IS TRUE, `+task.SQLUnstarted+` IS TRUE, `+task.SQLCutOff+` IS TRUE FROM tasks t WHERE t.task_no = ?`, taskNo).
		Scan(&isOverdue, &isUnstarted, &isCutOff)
	return isOverdue, isUnstarted, isCutOff, err
}

// LastBrokerLoss is when a task last became Unknown that the broker may have lost; zero if none has. Like UnretriedLost, it looks at
// those that became so since the time, still are, and have not been retried.
func LastBrokerLoss(tx store.Reader, projectNo int64, since time.Time) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT max(t.broker_loss) FROM tasks t `+sqlJudgedSince+task.SQLUnstarted+` AND NOT `+retry.SQLTakenUp, projectNo, since)
}

// Only the project's newest commands can concern waiting tasks.
const sqlPurges = `(SELECT action, status, payload, completed_at FROM commands WHERE project_no = ? ORDER BY command_no DESC LIMIT 10000)
WHERE action = 'purge_queue' AND status = 'completed'`

// selectPurges returns, by queue, when a command last purged it; "" stands for any queue.
func selectPurges(tx store.Reader, projectNo int64) (map[string]time.Time, error) {
	purges := map[string]time.Time{}
	return purges, store.Each(tx, func(row *store.Row) error {
		var queue string
		var at time.Time
		err := row.Scan(&queue, &at)
		purges[queue] = clock.Later(purges[queue], at)
		purges[""] = clock.Later(purges[""], at)
		return err
	}, `SELECT coalesce(payload ->> 'queue', ''), max(completed_at) FROM `+sqlPurges+` GROUP BY 1`, projectNo)
}

// selectPurgeOf returns when a command purged the queue in which the task was waiting until it became Unknown; zero if none did.
func selectPurgeOf(tx store.Reader, projectNo int64, t *task.Task) (at time.Time, err error) {
	if t.State != task.Unknown || t.Queue == nil || t.StartedAt != nil || t.ReceivedAt != nil {
		return at, nil
	}
	err = tx.QueryRow(`SELECT min(completed_at) FROM `+sqlPurges+` AND payload ->> 'queue' = ? AND completed_at BETWEEN ? AND ?`,
		projectNo, *t.Queue, t.CreatedAt, t.UpdatedAt).Scan(&at)
	return at, err
}

// workersByProcess names the workers that have a connection, by the hash under which histories know it.
func workersByProcess(tx store.Reader, projectNo int64) (map[uint32]string, error) {
	names := map[uint32]string{}
	return names, store.Each(tx, func(row *store.Row) error {
		var peer agent.Peer
		var name string
		err := row.Scan(&peer.AgentNo, &peer.Worker, &name)
		names[history.ProcessOf(peer)] = name
		return err
	}, `SELECT s.agent_no, s.worker_id, w.name FROM workers w CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no
WHERE w.project_no = ? AND w.engine = 'celery' AND w.offline_since IS NULL`, projectNo)
}

// selectStoppingWorkers names those that have announced a shutdown, and whose running tasks still have time.
func selectStoppingWorkers(tx store.Reader, projectNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT DISTINCT coalesce(worker_name, '') FROM tasks t INDEXED BY tasks_missing
WHERE missing_at IS NOT NULL AND project_no = ? AND lost_reason = ? AND lost_at IS NULL AND `+task.SQLMissing, projectNo, WorkerStopping)
}
