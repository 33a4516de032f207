package task

import (
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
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
	_, err := tx.Exec(sqlTouchWorker, id[:], projectNo, w.Engine, w.Name, w.State, w.At.UnixMicro(), tx.Now().UnixMicro(), w.TaskNo,
		workerSilence.Microseconds())
	return err
}

// The counters stop at 0 because a worker may have been pruned and created again before an end is taken back.
const sqlCountWorkerTasks = `UPDATE workers SET processed = max(processed + ?4 + ?5, 0), succeeded = max(succeeded + ?4, 0),
failed = max(failed + ?5, 0), retried = max(retried + ?6, 0),
last_finished_task_id = iif(?7 >= coalesce(last_finished_at, 0), ?8, last_finished_task_id),
last_finished_at = iif(?7 >= coalesce(last_finished_at, 0), ?7, last_finished_at)
WHERE project_no = ?1 AND engine = ?2 AND name = ?3`

// countWorkerTasks adds to the counters of a worker. Processed are the tasks that succeeded or failed.
func countWorkerTasks(tx *store.Tx, projectNo int64, engine, name string, n WorkerTally) error {
	_, err := tx.Exec(sqlCountWorkerTasks, projectNo, engine, name, n.Succeeded, n.Failed, n.Retried, n.LastAt, n.LastTaskID)
	return err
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
	_, err = tx.Exec(sqlSetWorkerDetails, id[:], projectNo, d.Engine, d.Name, d.PID, d.Concurrency, queues,
		tx.Now().UnixMicro(), d.Active, metadata, d.slotNo)
	return err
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
	_, err = tx.Exec(sqlTouchQueue, id[:], projectNo, engine, name, depth, tx.Now().UnixMicro(), broker)
	return err
}

// These read the columns of worker w and queue q that heartbeats refresh in memory; see store.Refresher.
const (
	SQLLastHeartbeat = `latest('workers.last_heartbeat', w.worker_no, w.last_heartbeat)`
	SQLReport        = `latest('workers.report', w.worker_no, w.report)`
	SQLQueueLastSeen = `latest('queues.last_seen_at', q.queue_no, q.last_seen_at)`
	sqlCountedAt     = `latest('queues.counted_at', q.queue_no, q.counted_at)`
)

const sqlWorkerSelect = `SELECT w.id, p.id, w.engine, w.name, w.hostname, w.pid, w.concurrency, w.queues, w.state,
` + SQLLastHeartbeat + `, w.load_average, w.active_tasks, w.processed, w.failed, w.succeeded, w.retried, ` + sqlSettings + `, w.created_at,
w.last_finished_at, w.last_finished_task_id, w.slot_no IS NOT NULL, w.offline_since, coalesce(w.offline_reason, ''),
w.replaced_by IS NOT NULL, w.offline_notified, w.by_stream, w.events_off_since, w.crashes, w.crashed_at, w.lists_queues, w.name_shared_since
FROM workers w JOIN projects p ON p.project_no = w.project_no WHERE w.project_no = ?1`

// recentWorkers returns the workers that are online or were within the last day, by engine and name. It does not read the others.
func recentWorkers(tx store.Reader, projectNo int64) ([]Worker, error) {
	return store.All(tx, scanWorker, sqlWorkerSelect+` AND w.offline_since IS NULL UNION ALL `+
		sqlWorkerSelect+` AND w.offline_since > ?2 ORDER BY 3, 4`, projectNo, tx.Now().Add(-outageShown))
}

// WorkersAtForkRisk lists the recent workers that their reports show to fork without signalbox_celery.
func WorkersAtForkRisk(tx store.Reader, projectNo int64) ([]Worker, error) {
	const forking = sqlWorkerSelect + ` AND w.report ->> 'fork_unsafe' AND (w.report ->> 'churns' OR w.report ->> 'has_forked')`
	return store.All(tx, scanWorker, forking+` AND w.offline_since IS NULL UNION ALL `+
		forking+` AND w.offline_since > ?2 ORDER BY 3, 4`, projectNo, tx.Now().Add(-outageShown))
}

// selectWorkerNamed returns the zero value for an unknown worker.
func selectWorkerNamed(tx store.Reader, projectNo int64, engine, name string) (Worker, error) {
	w, err := scanWorker(tx.QueryRow(sqlWorkerSelect+` AND w.engine = ?2 AND w.name = ?3`, projectNo, engine, name))
	return w, store.NoRowIsZero(err)
}

// anyWorkerSilent reports whether an online worker without a connection was last heard before the time, or is said to be heard in the future.
func anyWorkerSilent(tx store.Reader, before time.Time) (any bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM workers w WHERE state = 'online' AND slot_no IS NULL AND NOT by_stream
		AND `+SQLLastHeartbeat+` NOT BETWEEN ? AND ?)`, before, tx.Now()).Scan(&any)
	return any, err
}

// SilenceWorkers marks at most limit online workers without a connection unknown that were last heard before the time. Who is said
// to be heard in the future is heard now.
func SilenceWorkers(tx *store.Tx, before time.Time, limit int) (int, error) {
	if _, err := tx.Exec(`UPDATE workers SET last_heartbeat = ? WHERE state = 'online' AND last_heartbeat > ?`, tx.Now(),
		tx.Now()); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`UPDATE workers SET state = 'unknown', offline_since = last_heartbeat, updated_at = ? WHERE worker_no IN
		(SELECT worker_no FROM workers WHERE state = 'online' AND slot_no IS NULL AND NOT by_stream AND last_heartbeat < ? LIMIT ?)`,
		tx.Now(), before, limit)
	return int(res.RowsAffected()), err
}

// countWorkersOnline counts over all projects.
func countWorkersOnline(tx store.Reader) (n int, err error) {
	err = tx.QueryRow(`SELECT count(*) FROM workers WHERE state = 'online'`).Scan(&n)
	return n, err
}

// SelectWorker finds a worker of the project.
func SelectWorker(tx store.Reader, projectNo int64, id uuid.UUID) (Worker, error) {
	return scanWorker(tx.QueryRow(sqlWorkerSelect+` AND w.id = ?2`, projectNo, id))
}

func scanWorker(row *store.Row) (w Worker, err error) {
	var heartbeat, finished, offline time.Time
	var queues []byte
	var reason string
	err = row.Scan(&w.ID, &w.ProjectID, &w.Engine, &w.Name, &w.Hostname, &w.PID, &w.Concurrency, &queues, &w.State, &heartbeat,
		&w.LoadAverage, &w.ActiveTasks, &w.Processed, &w.Failed, &w.Succeeded, &w.Retried, &w.Metadata, &w.CreatedAt,
		&finished, &w.LastFinishedTaskID, &w.Bound, &offline, &reason, &w.Replaced, &w.IsConfirmedDown, &w.ByStream,
		&w.EventsOffSince, &w.Crashes, &w.CrashedAt, &w.listsQueues, &w.NameSharedSince)
	if err != nil {
		return w, err
	}
	w.LastHeartbeat, w.LastFinishedAt = store.TimeOrNil(heartbeat), store.TimeOrNil(finished)
	w.OfflineSince, w.OfflineReason = store.TimeOrNil(offline), agent.EndReason(reason)
	if err := json.Unmarshal(queues, &w.Queues); err != nil {
		return w, fault.Wrap(fault.Internal, err, "read the queues of a worker")
	}
	return w, nil
}

const sqlQueueSelect = `SELECT q.id, p.id, q.engine, q.name, q.broker_type, q.broker_url_hint, q.pending_count, ` + SQLQueueLastSeen + `,
q.created_at, q.reserved_count, q.scheduled_count, q.consumer_count, ` + sqlCountedAt + `, q.still_since
FROM queues q JOIN projects p ON p.project_no = q.project_no WHERE q.project_no = ?1`

func scanQueue(row *store.Row) (q Queue, err error) {
	err = row.Scan(&q.ID, &q.ProjectID, &q.Engine, &q.Name, &q.BrokerType, &q.BrokerURLHint, &q.PendingCount,
		&q.LastSeenAt, &q.CreatedAt, &q.ReservedCount, &q.ScheduledCount, &q.ConsumerCount, &q.CountedAt, &q.stillSince)
	return q, err
}

// countedQueues are those whose depth the server has read from the broker.
func countedQueues(tx store.Reader, projectNo int64) (map[rowKey]bool, error) {
	counted := map[rowKey]bool{}
	return counted, store.Each(tx, func(row *store.Row) error {
		var key rowKey
		err := row.Scan(&key.engine, &key.name)
		counted[key] = true
		return err
	}, `SELECT engine, name FROM queues WHERE project_no = ? AND counted_at IS NOT NULL`, projectNo)
}

func queuesSeenSince(tx store.Reader, projectNo int64, since time.Time) ([]Queue, error) {
	return store.All(tx, scanQueue, sqlQueueSelect+` AND `+SQLQueueLastSeen+` >= ?2 ORDER BY q.engine, q.name`, projectNo, since)
}

const (
	sqlPruneWorkers = `DELETE FROM workers WHERE worker_no IN
(SELECT worker_no FROM workers WHERE coalesce(last_heartbeat, created_at) < ? LIMIT ?)`
	sqlPruneQueues = `DELETE FROM queues WHERE queue_no IN (SELECT queue_no FROM queues WHERE last_seen_at < ? LIMIT ?)`
)

// pruneWorkers removes at most limit workers, and as many queues, that were not heard of since the cutoff, and returns
// the larger of the two counts.
func pruneWorkers(tx *store.Tx, cutoff time.Time, limit int) (int, error) {
	workers, err := tx.Exec(sqlPruneWorkers, cutoff.UnixMicro(), limit)
	if err != nil {
		return 0, err
	}
	queues, err := tx.Exec(sqlPruneQueues, cutoff.UnixMicro(), limit)
	return int(max(workers.RowsAffected(), queues.RowsAffected())), err
}
