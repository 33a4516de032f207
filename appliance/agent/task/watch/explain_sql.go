package watch

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// workersAreObserved reports whether the lack of a worker means something: an agent is online that could report one, the server
// listens to Celery's events, or a worker's own connection is known to have ended.
func workersAreObserved(tx store.Reader, projectNo int64) (observed bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL AND state = 'online')
		OR EXISTS (SELECT 1 FROM event_streams WHERE project_no = ?1 AND state = 'listening')
		OR EXISTS (SELECT 1 FROM workers WHERE project_no = ?1 AND state = 'offline' AND offline_reason <> 'revoked')`, projectNo)
}

// queuesWithNamelessWorkers finds, in the newest events, the queues whose tasks run although no worker is named: some engines
// never name one. The event counts too, because a task that failed before it started has no worker of its own.
func queuesWithNamelessWorkers(tx store.Reader, projectNo int64) (queueSet, error) {
	return store.All(tx, func(row *store.Row) (task.NameKey, error) {
		var engine, queue string
		err := row.Scan(&engine, &queue)
		return task.NameKey{Engine: engine, Name: queue}, err
	}, `SELECT DISTINCT t.engine, coalesce(t.queue, '') FROM
		(SELECT event_no, task_no, kind FROM events WHERE project_no = ? AND occurred_at > ? ORDER BY occurred_at DESC LIMIT 500) e
		CROSS JOIN tasks t ON t.task_no = e.task_no
		WHERE e.kind IN ('task.started', 'task.succeeded', 'task.failed') AND t.worker_name IS NULL
		AND NOT EXISTS (SELECT 1 FROM events n WHERE n.event_no = e.event_no AND iif(json_valid(n.payload), n.payload ->> 'worker' <> '', 0))`,
		projectNo, tx.Now().Add(-task.WorkerSilence))
}

// news is the newest event of a task, and the agent that sent it.
type news struct {
	eta    string // as the event has it
	agent  string
	goneAt time.Time // when the agent went offline or was revoked; zero while it is there
}

// selectNews returns the zero value when retention has removed the task's events.
func selectNews(tx store.Reader, taskNo int64) (n news, err error) {
	last, err := task.LastReporter(tx, taskNo, true)
	if err != nil {
		return n, err
	}
	payload, err := last.Payload(tx)
	if err != nil {
		return n, err
	}
	err = tx.QueryRow(`SELECT CASE WHEN json_valid(e.payload) THEN CAST(coalesce(e.payload ->> 'eta', '') AS TEXT) ELSE '' END,
		a.name, iif(a.is_stream, NULL, coalesce(a.offline_since, a.revoked_at))
		FROM (SELECT ? AS payload) e, agents a WHERE a.agent_no = ?`,
		task.JSONOrNull(payload), last.AgentNo).Scan(&n.eta, &n.agent, &n.goneAt)
	return n, store.NoRowIsZero(err)
}

// selectBrokerView takes the problem from the server's own read, else from an online agent that has named an error.
func selectBrokerView(tx store.Reader, projectNo int64, engine, queue string) (b brokerView, err error) {
	err = tx.QueryRow(`SELECT coalesce(q.pending_count, 0), q.reserved_count, q.scheduled_count, q.consumer_count, `+task.SQLCountedAt+`, coalesce(
		(SELECT error FROM brokers WHERE project_no = ?1 AND engine = ?2 AND error <> ''),
		(SELECT r.error || ', says agent ' || a.name FROM broker_reports r JOIN agents a USING (agent_no)
			WHERE a.project_no = ?1 AND a.state = 'online' AND a.revoked_at IS NULL AND r.engine = ?2 AND r.error <> ''), '')
		FROM (SELECT 1) LEFT JOIN queues q ON q.project_no = ?1 AND q.engine = ?2 AND q.name = ?3`, projectNo, engine, queue).
		Scan(&b.depth, &b.reserved, &b.scheduled, &b.consumers, &b.countedAt, &b.problem)
	return b, err
}

// selectWorkerNamed returns the zero value for an unknown worker.
func selectWorkerNamed(tx store.Reader, projectNo int64, engine, name string) (task.Worker, error) {
	w, err := task.ScanWorker(tx.QueryRow(task.SQLWorkerSelect+` AND w.engine = ?2 AND w.name = ?3`, projectNo, engine, name))
	return w, store.NoRowIsZero(err)
}

func queuesSeenSince(tx store.Reader, projectNo int64, since time.Time) ([]task.Queue, error) {
	return store.All(tx, task.ScanQueue, task.SQLQueueSelect+` AND `+task.SQLQueueLastSeen+` >= ?2 ORDER BY q.engine, q.name`, projectNo, since)
}
