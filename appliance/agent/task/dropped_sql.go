package task

import (
	"time"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// sqlDropped holds when the task t was marked as dropped, and there has been no news of it since.
const sqlDropped = `(t.state = 'received' AND t.lost_reason IS 'dropped' AND t.lost_at > t.updated_at)`

// selectHeldTasks returns, by project, the received tasks that are due and not marked, among the newest whose number is above after.
// It also returns where the next search may begin. Tasks that have been due for too long are left alone.
func selectHeldTasks(tx store.Reader, after int64) (held map[int64][]heldTask, next int64, err error) {
	if err := tx.QueryRow(`SELECT coalesce(max(task_no), 0) FROM tasks`).Scan(&next); err != nil {
		return nil, after, err
	}
	held = map[int64][]heldTask{}
	err = store.Each(tx, func(row *store.Row) error {
		var t heldTask
		var projectNo int64
		var isHeld bool
		err := row.Scan(&t.no, &projectNo, &t.name, &t.queue, &t.updatedAt, &t.dueAt, &t.history, &isHeld)
		next = min(next, t.no-1)
		if isHeld && t.dueAt.Before(tx.Now()) {
			held[projectNo] = append(held[projectNo], t)
		}
		return err
	}, `SELECT task_no, project_no, name, coalesce(queue, ''), updated_at, max(updated_at, coalesce(eta, 0)) AS due_at, history,
state = 'received' AND NOT `+sqlDropped+` FROM tasks t NOT INDEXED
WHERE task_no > ? AND engine = 'celery' AND state IN ('pending', 'received', 'started', 'retry') AND due_at > ?`,
		max(after, next-waitingWindow), tx.Now().Add(-followMissingFor))
	return held, next, err
}

// isLeftToStream reports whether the project's held tasks are sought in its broker, or its events are missing for now.
func isLeftToStream(tx store.Reader, projectNo int64) (isLeft bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM event_streams WHERE project_no = ?1 AND (state = 'interrupted' OR state = 'listening'
AND EXISTS (SELECT 1 FROM queues WHERE project_no = ?1 AND engine = 'celery' AND reserved_count IS NOT NULL)))`, projectNo).Scan(&isLeft)
	return isLeft, err
}

// workersByProcess names the workers that have a connection, by the hash under which histories know it.
func workersByProcess(tx store.Reader, projectNo int64) (map[uint32]string, error) {
	names := map[uint32]string{}
	return names, store.Each(tx, func(row *store.Row) error {
		var peer agent.Peer
		var name string
		err := row.Scan(&peer.AgentNo, &peer.Worker, &name)
		names[processOf(peer)] = name
		return err
	}, `SELECT s.agent_no, s.worker_id, w.name FROM workers w CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no
WHERE w.project_no = ? AND w.engine = 'celery' AND w.offline_since IS NULL`, projectNo)
}

// latestStartedReceipts returns, by worker, when it received the latest task that it has started. A worker starts tasks in that order.
func latestStartedReceipts(tx store.Reader, projectNo int64) (map[string]time.Time, error) {
	latest := map[string]time.Time{}
	return latest, store.Each(tx, func(row *store.Row) error {
		var worker string
		var at time.Time
		err := row.Scan(&worker, &at)
		latest[worker] = at
		return err
	}, `SELECT worker_name, max(received_at) FROM (SELECT worker_name, received_at FROM tasks NOT INDEXED
WHERE task_no > (SELECT max(task_no) FROM tasks) - ?2 AND project_no = ?1 AND engine = 'celery' AND started_at >= received_at
AND worker_name IS NOT NULL ORDER BY task_no DESC LIMIT ?3) GROUP BY worker_name`, projectNo, waitingWindow, recentStarts)
}

// markHeld skips the tasks of which there has been news. The mark is for no start, so none that follows is taken for lost.
func markHeld(tx *store.Tx, tasks []heldTask, reason string) error {
	for _, t := range tasks {
		_, err := tx.Exec(`UPDATE tasks SET lost_at = ?, lost_reason = ?, lost_run = NULL, missing_at = NULL
WHERE task_no = ? AND updated_at = ?`, tx.Now(), reason, t.no, t.updatedAt)
		if err != nil {
			return err
		}
	}
	return nil
}

func selectHeldMark(tx store.Reader, taskNo int64) (isDropped, isOverdue bool, err error) {
	err = tx.QueryRow(`SELECT count(*) FILTER (WHERE `+sqlDropped+`), count(*) FILTER (WHERE `+sqlOverdue+`) FROM tasks t WHERE t.task_no = ?`, taskNo).
		Scan(&isDropped, &isOverdue)
	return isDropped, isOverdue, err
}
