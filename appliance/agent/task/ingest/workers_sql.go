package ingest

import (
	"encoding/json"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// An older touch changes nothing, and neither does one that repeats what the row says to the second. Events do not touch a worker
// that has a connection or heartbeats, with one exception: a task that first appears long after those ended (?9) shows that the worker
// runs without them.
const sqlTouchWorker = `INSERT INTO workers (id, project_no, engine, name, state, last_heartbeat, offline_since, offline_reason,
created_at, updated_at) VALUES (?1, ?2, ?3, ?4, ?5, ?6, iif(?5 = 'offline', ?6, NULL), iif(?5 = 'offline', 'shutdown', NULL), ?7, ?7)
ON CONFLICT (project_no, engine, name) DO UPDATE SET state = excluded.state, last_heartbeat = excluded.last_heartbeat,
offline_since = excluded.offline_since, offline_reason = excluded.offline_reason, offline_notified = 0, replaced_by = NULL,
slot_no = NULL, by_stream = 0, updated_at = excluded.updated_at
WHERE iif(slot_no IS NULL AND NOT by_stream,
	last_heartbeat IS NULL OR excluded.last_heartbeat >= last_heartbeat + 1000000
	OR (excluded.last_heartbeat >= last_heartbeat AND excluded.state <> state),
	(state = 'offline' OR offline_reason = 'left_in_gap')
	AND (SELECT min(t.created_at, ?6) FROM tasks t WHERE t.task_no = ?8) > offline_since + ?9)`

// touchWorker creates the row of a worker or moves its heartbeat forward.
func touchWorker(tx *store.Tx, projectNo int64, id uuid.UUID, w WorkerTouch) error {
	return tx.Do(sqlTouchWorker, id[:], projectNo, w.Engine, w.Name, w.State, w.At.UnixMicro(), tx.Now().UnixMicro(), w.TaskNo,
		task.WorkerSilence.Microseconds())
}

// The counters stop at 0 because a worker may have been pruned and created again before an end is taken back.
const sqlCountWorkerTasks = `UPDATE workers SET processed = max(processed + ?4 + ?5, 0), succeeded = max(succeeded + ?4, 0),
failed = max(failed + ?5, 0), retried = max(retried + ?6, 0),
last_finished_task_id = iif(?7 >= coalesce(last_finished_at, 0), ?8, last_finished_task_id),
last_finished_at = iif(?7 >= coalesce(last_finished_at, 0), ?7, last_finished_at)
WHERE project_no = ?1 AND engine = ?2 AND name = ?3`

// countWorkerTasks adds to the counters of a worker. Processed are the tasks that succeeded or failed.
func countWorkerTasks(tx *store.Tx, projectNo int64, engine, name string, n WorkerTally) error {
	return tx.Do(sqlCountWorkerTasks, projectNo, engine, name, n.Succeeded, n.Failed, n.Retried, n.LastAt, n.LastTaskID)
}

const sqlSetWorkerDetails = `INSERT INTO workers (id, project_no, engine, name, hostname, pid, concurrency, queues, state,
last_heartbeat, active_tasks, metadata, created_at, updated_at, slot_no)
VALUES (?1, ?2, ?3, ?4, ?4, ?5, ?6, coalesce(?7, '[]'), 'online', ?8, coalesce(?9, 0), coalesce(?10, '{}'), ?8, ?8, nullif(?11, 0))
ON CONFLICT (project_no, engine, name) DO UPDATE SET hostname = excluded.hostname, pid = coalesce(?5, pid),
concurrency = coalesce(?6, concurrency), queues = coalesce(?7, queues), slot_no = excluded.slot_no, ` + backOnline + `,
by_stream = by_stream AND excluded.slot_no IS NULL, last_heartbeat = ?8, active_tasks = coalesce(?9, active_tasks),
metadata = coalesce(?10, metadata), updated_at = ?8`

// workerUnchanged finds the row in which sqlSetWorkerDetails would change only times.
var workerUnchanged = store.NewRefresher("workers", "last_heartbeat", `project_no = ?2 AND engine = ?3 AND name = ?4 AND hostname = ?4
AND pid IS coalesce(?5, pid) AND concurrency IS coalesce(?6, concurrency) AND queues = coalesce(?7, queues)
AND active_tasks = coalesce(?8, active_tasks) AND metadata = coalesce(?9, metadata) AND slot_no IS nullif(?10, 0)
AND NOT (by_stream AND slot_no IS NOT NULL) AND state = 'online' AND offline_since IS NULL AND offline_reason IS NULL
AND NOT offline_notified AND replaced_by IS NULL`, "updated_at")

// SetWorkerDetails creates or updates the row of a worker as online now; what was not reported stays as it is.
func SetWorkerDetails(tx *store.Tx, projectNo int64, id uuid.UUID, d *WorkerDetails) error {
	var queues, metadata any
	if d.Queues != nil {
		b, err := json.Marshal(d.Queues)
		if err != nil {
			return fault.Wrap(fault.Internal, err, "encode the queues of a worker")
		}
		queues = string(b)
	}
	if d.Metadata != "" {
		metadata = d.Metadata
	}
	isSame, err := tx.Refresh(workerUnchanged, tx.Now(), projectNo, d.Engine, d.Name, d.PID, d.Concurrency, queues, d.Active, metadata, d.slotNo)
	if err != nil || isSame {
		return err
	}
	return tx.Do(sqlSetWorkerDetails, id[:], projectNo, d.Engine, d.Name, d.PID, d.Concurrency, queues,
		tx.Now().UnixMicro(), d.Active, metadata, d.slotNo)
}

const sqlTouchQueue = `INSERT INTO queues (id, project_no, engine, name, pending_count, last_seen_at, created_at, broker_type)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?6, nullif(?7, ''))
ON CONFLICT (project_no, engine, name) DO UPDATE SET last_seen_at = excluded.last_seen_at,
pending_count = coalesce(excluded.pending_count, pending_count), broker_type = coalesce(excluded.broker_type, broker_type),
still_since = iif(?5 IS NULL, still_since, iif(?5 > 0 AND ?5 >= coalesce(pending_count, 0),
coalesce(iif(pending_count IS NULL, NULL, still_since), ?6), NULL))`

// queueUnchanged finds the row in which sqlTouchQueue would change only the time.
var queueUnchanged = store.NewRefresher("queues", "last_seen_at", `project_no = ?2 AND engine = ?3 AND name = ?4
AND (?5 IS NULL OR pending_count = ?5 AND (still_since IS NOT NULL) = (?5 > 0)) AND (?6 = '' OR broker_type = ?6)`)

// touchQueue creates the row of a queue or moves its last_seen_at to now. A depth, when given, becomes the pending
// count; an empty broker leaves the known one.
func touchQueue(tx *store.Tx, projectNo int64, id uuid.UUID, engine, name, broker string, depth *int64) error {
	isSame, err := tx.Refresh(queueUnchanged, tx.Now(), projectNo, engine, name, depth, broker)
	if err != nil || isSame {
		return err
	}
	return tx.Do(sqlTouchQueue, id[:], projectNo, engine, name, depth, tx.Now().UnixMicro(), broker)
}

// countedQueues are those whose depth the server has read from the broker.
func countedQueues(tx store.Reader, projectNo int64) (map[task.NameKey]bool, error) {
	counted := map[task.NameKey]bool{}
	return counted, store.Each(tx, func(row *store.Row) error {
		var key task.NameKey
		err := row.Scan(&key.Engine, &key.Name)
		counted[key] = true
		return err
	}, `SELECT engine, name FROM queues WHERE project_no = ? AND counted_at IS NOT NULL`, projectNo)
}
