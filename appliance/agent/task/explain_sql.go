package task

import (
	"time"

	"signalbox/store"
)

// workersAreObserved reports whether the lack of a worker means something: an agent is online that could report one, the server
// listens to Celery's events, or a worker's own connection is known to have ended.
func workersAreObserved(tx store.Reader, projectNo int64) (observed bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL AND state = 'online')
		OR EXISTS (SELECT 1 FROM event_streams WHERE project_no = ?1 AND state = 'listening')
		OR EXISTS (SELECT 1 FROM workers WHERE project_no = ?1 AND state = 'offline' AND offline_reason <> 'revoked')`, projectNo).
		Scan(&observed)
	return observed, err
}

// queuesWithNamelessWorkers finds, in the newest events, the queues whose tasks run although no worker is named: some engines
// never name one. The event counts too, because a task that failed before it started has no worker of its own.
func queuesWithNamelessWorkers(tx store.Reader, projectNo int64) (queueSet, error) {
	return store.All(tx, func(row *store.Row) (rowKey, error) {
		var engine, queue string
		err := row.Scan(&engine, &queue)
		return rowKey{engine, queue}, err
	}, `SELECT DISTINCT t.engine, coalesce(t.queue, '') FROM
		(SELECT event_no, task_no, kind FROM events WHERE project_no = ? AND occurred_at > ? ORDER BY occurred_at DESC LIMIT 500) e
		CROSS JOIN tasks t ON t.task_no = e.task_no
		WHERE e.kind IN ('task.started', 'task.succeeded', 'task.failed') AND t.worker_name IS NULL
		AND NOT EXISTS (SELECT 1 FROM events n WHERE n.event_no = e.event_no AND iif(json_valid(n.payload), n.payload ->> 'worker' <> '', 0))`,
		projectNo, tx.Now().Add(-workerSilence))
}

// news is the newest event of a task, and the agent that sent it.
type news struct {
	eta    string // as the event has it
	agent  string
	goneAt time.Time // when the agent went offline or was revoked; zero while it is there
}

// selectNews returns the zero value when retention has removed the task's events.
func selectNews(tx store.Reader, taskNo int64) (n news, err error) {
	last, err := LastReporter(tx, taskNo, true)
	if err != nil {
		return n, err
	}
	var packed []byte
	if last.blockNo != 0 {
		b, err := readBlock(tx, last.blockNo)
		if err != nil {
			return n, err
		}
		packed = b.payloadAt(last.eventNo)
	}
	err = tx.QueryRow(`SELECT CASE WHEN json_valid(e.payload) THEN CAST(coalesce(e.payload ->> 'eta', '') AS TEXT) ELSE '' END,
		a.name, iif(a.is_stream, NULL, coalesce(a.offline_since, a.revoked_at))
		FROM (SELECT coalesce(?, (SELECT payload FROM events WHERE event_no = ?)) AS payload) e, agents a WHERE a.agent_no = ?`,
		taskJSON(packed), last.eventNo, last.AgentNo).Scan(&n.eta, &n.agent, &n.goneAt)
	return n, store.NoRowIsZero(err)
}
