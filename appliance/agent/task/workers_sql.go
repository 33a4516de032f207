package task

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// These read the columns of worker w and queue q that heartbeats refresh in memory; see store.Refresher.
const (
	SQLLastHeartbeat = `latest('workers.last_heartbeat', w.worker_no, w.last_heartbeat)`
	SQLReport        = `latest('workers.report', w.worker_no, w.report)`
	SQLQueueLastSeen = `latest('queues.last_seen_at', q.queue_no, q.last_seen_at)`
	SQLCountedAt     = `latest('queues.counted_at', q.queue_no, q.counted_at)`
)

// SQLWorkerSelect reads the workers w of the project ?1, for ScanWorker.
const SQLWorkerSelect = `SELECT w.id, p.id, w.engine, w.name, w.hostname, w.pid, w.concurrency, w.queues, w.state,
` + SQLLastHeartbeat + `, w.load_average, w.active_tasks, w.processed, w.failed, w.succeeded, w.retried, ` + sqlSettings + `, w.created_at,
w.last_finished_at, w.last_finished_task_id, w.slot_no IS NOT NULL, w.offline_since, coalesce(w.offline_reason, ''),
w.replaced_by IS NOT NULL, w.offline_notified, w.by_stream, w.events_off_since, w.crashes, w.crashed_at, w.lists_queues, w.name_shared_since
FROM workers w JOIN projects p ON p.project_no = w.project_no WHERE w.project_no = ?1`

// RecentWorkers returns the workers that are online or were within the last day, by engine and name. It does not read the others.
func RecentWorkers(tx store.Reader, projectNo int64) ([]Worker, error) {
	return store.All(tx, ScanWorker, SQLWorkerSelect+` AND w.offline_since IS NULL UNION ALL `+
		SQLWorkerSelect+` AND w.offline_since > ?2 ORDER BY 3, 4`, projectNo, tx.Now().Add(-OutageShown))
}

// WorkersAtForkRisk lists the recent workers that their reports show to fork without signalbox_celery.
func WorkersAtForkRisk(tx store.Reader, projectNo int64) ([]Worker, error) {
	const forking = SQLWorkerSelect + ` AND w.report ->> 'fork_unsafe' AND (w.report ->> 'churns' OR w.report ->> 'has_forked')`
	return store.All(tx, ScanWorker, forking+` AND w.offline_since IS NULL UNION ALL `+
		forking+` AND w.offline_since > ?2 ORDER BY 3, 4`, projectNo, tx.Now().Add(-OutageShown))
}

// SelectWorker finds a worker of the project.
func SelectWorker(tx store.Reader, projectNo int64, id uuid.UUID) (Worker, error) {
	return ScanWorker(tx.QueryRow(SQLWorkerSelect+` AND w.id = ?2`, projectNo, id))
}

// ScanWorker reads a row of SQLWorkerSelect.
func ScanWorker(row *store.Row) (w Worker, err error) {
	var heartbeat, finished, offline time.Time
	var queues []byte
	var reason string
	err = row.Scan(&w.ID, &w.ProjectID, &w.Engine, &w.Name, &w.Hostname, &w.PID, &w.Concurrency, &queues, &w.State, &heartbeat,
		&w.LoadAverage, &w.ActiveTasks, &w.Processed, &w.Failed, &w.Succeeded, &w.Retried, &w.Metadata, &w.CreatedAt,
		&finished, &w.LastFinishedTaskID, &w.Bound, &offline, &reason, &w.Replaced, &w.IsConfirmedDown, &w.ByStream,
		&w.EventsOffSince, &w.Crashes, &w.CrashedAt, &w.ListsQueues, &w.NameSharedSince)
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

// SQLQueueSelect reads the queues q of the project ?1, for ScanQueue.
const SQLQueueSelect = `SELECT q.id, p.id, q.engine, q.name, q.broker_type, q.broker_url_hint, q.pending_count, ` + SQLQueueLastSeen + `,
q.created_at, q.reserved_count, q.scheduled_count, q.consumer_count, ` + SQLCountedAt + `, q.still_since
FROM queues q JOIN projects p ON p.project_no = q.project_no WHERE q.project_no = ?1`

// ScanQueue reads a row of SQLQueueSelect.
func ScanQueue(row *store.Row) (q Queue, err error) {
	err = row.Scan(&q.ID, &q.ProjectID, &q.Engine, &q.Name, &q.BrokerType, &q.BrokerURLHint, &q.PendingCount,
		&q.LastSeenAt, &q.CreatedAt, &q.ReservedCount, &q.ScheduledCount, &q.ConsumerCount, &q.CountedAt, &q.StillSince)
	return q, err
}

// SelectWorkerReport returns nil if the worker has sent none.
func SelectWorkerReport(tx store.Reader, worker uuid.UUID) (report *WorkerReport, err error) {
	err = tx.QueryRow(`SELECT coalesce(`+SQLReport+`, 'null') FROM workers w WHERE id = ?`, worker).Scan(store.JSON(&report))
	return report, err
}

// WorkersWithoutEvents lists the workers that run tasks and send no task events. A gap does not end that.
func WorkersWithoutEvents(tx store.Reader, projectNo int64) ([]Worker, error) {
	workers, err := RecentWorkers(tx, projectNo)
	return slices.DeleteFunc(workers, func(w Worker) bool {
		return w.EventsOffSince.IsZero() || w.OfflineSince != nil && !w.Reconnecting()
	}), err
}

// WorkersSharingAName lists the workers whose name several live processes use. A gap does not end that.
func WorkersSharingAName(tx store.Reader, projectNo int64) ([]Worker, error) {
	workers, err := RecentWorkers(tx, projectNo)
	return slices.DeleteFunc(workers, func(w Worker) bool {
		return w.NameSharedSince.IsZero() || w.OfflineSince != nil && !w.Reconnecting()
	}), err
}

// The start of a process without an agent is kept in its worker's metadata. It is no setting, so sqlSettings leaves it out.
const (
	SQLProcessStart = `'$.process_started_at'`
	sqlSettings     = `iif(json_valid(w.metadata) AND w.metadata ->> ` + SQLProcessStart + `, json_remove(w.metadata, ` + SQLProcessStart + `), w.metadata)`
)
