package watch

import (
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// maxReceived bounds the search for the tasks that a worker has prefetched.
const maxReceived = 20000

func selectReceivedHistories(tx store.Reader, projectNo int64) ([][]byte, error) {
	return store.Column[[]byte](tx, `SELECT history FROM tasks INDEXED BY tasks_held WHERE project_no = ? AND engine = 'celery'
AND state = 'received' ORDER BY max(received_at, coalesce(eta, 0)) DESC LIMIT ?`, projectNo, maxReceived)
}

// selectProcessOf returns the hash under which histories know the worker's connection, if it has one, and when its process started by
// its own clock, if that is known.
func selectProcessOf(tx store.Reader, w *task.Worker) (hash uint32, startedAt time.Time, err error) {
	var peer agent.Peer
	err = tx.QueryRow(`SELECT coalesce(s.agent_no, 0), coalesce(s.worker_id, ''),
coalesce(s.started_at, iif(json_valid(w.metadata), w.metadata ->> `+task.SQLProcessStart+`, NULL))
FROM workers w LEFT JOIN agent_workers s ON s.agent_worker_no = w.slot_no WHERE w.id = ?`, w.ID).Scan(&peer.AgentNo, &peer.Worker, &startedAt)
	return history.ProcessOf(peer), startedAt, store.NoRowIsZero(err)
}

// countLastRunning leaves out the tasks of earlier processes, and others that were missing before the worker went offline.
func countLastRunning(tx store.Reader, projectNo int64, w *task.Worker) (n int64, err error) {
	return store.Scalar[int64](tx, `SELECT count(*) FROM tasks t INDEXED BY tasks_started WHERE t.state = 'started' AND t.worker_name = ?1 AND t.project_no = ?2
AND (`+task.SQLMissing+` AND (t.lost_reason = ?3 OR coalesce(t.missing_at, t.lost_at) < ?4)) IS NOT TRUE`,
		w.Name, projectNo, WorkerRestarted, optional.Value(w.OfflineSince))
}

// CountUnjudged counts the tasks that a worker has started and not finished, and that have no verdict yet.
func CountUnjudged(tx store.Reader, projectNo int64, worker string) (n int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(sum(NOT (`+task.SQLJudged+`)), 0) FROM tasks t INDEXED BY tasks_started
WHERE t.state = 'started' AND t.worker_name = ? AND t.project_no = ?`, worker, projectNo)
}

// WorkerLoss sums up the lost and orphaned tasks of one worker. Name, Engine and TaskID are of the latest.
type WorkerLoss struct {
	Worker, Name, Engine, TaskID string
	Tasks, Lost                  int64
	First, Last                  time.Time
	All                          []retry.Target // the latest last
}

// UnretriedLostByWorker is UnretriedLost for the lost and the orphaned tasks together, since one kind turns into the other.
func UnretriedLostByWorker(tx store.Reader, projectNo int64, since time.Time) (all []WorkerLoss, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var t WorkerLoss
		var isLost bool
		if err := row.Scan(&t.Worker, &t.Name, &t.Engine, &t.TaskID, &t.Last, &isLost); err != nil {
			return err
		}
		t.First = t.Last
		if last := len(all) - 1; last >= 0 && all[last].Worker == t.Worker {
			t.First, t.Tasks, t.Lost, t.All = all[last].First, all[last].Tasks, all[last].Lost, all[last].All
			all = all[:last]
		}
		t.Tasks++
		t.All = append(t.All, retry.Target{ProjectNo: projectNo, Engine: t.Engine, TaskID: t.TaskID})
		if isLost {
			t.Lost++
		}
		all = append(all, t)
		return nil
	}, `SELECT coalesce(t.worker_name, ''), t.name, t.engine, t.task_id, t.lost_at, coalesce(`+task.SQLLost+`, 0) FROM tasks t `+sqlJudgedSince+
		`(`+task.SQLLost+` OR `+task.SQLOrphaned+`) AND NOT `+retry.SQLTakenUp+` ORDER BY 1, t.lost_at`, projectNo, since)
	return all, err
}
