package appliancetest

import (
	"time"

	"github.com/google/uuid"
)

// RareRows is how many rows of each table of a History have the rare values. They are spread evenly, and the oldest is one of them.
const RareRows = 4

// History is what WriteHistory made, beside names.
type History struct {
	Agent, RareAgent uuid.UUID // of events and commands
	Group, RareGroup uuid.UUID // of failures
	PastGroup        uuid.UUID // has most failures of the oldest rows, and none since
}

// The statements count i from 0 to ?1 - 1. Row i is dated ?2 + i milliseconds, and is rare when ?3 divides i.
const (
	// Log and checks would take two thirds of the time. The appliance turns its log on again.
	unchecked = `PRAGMA journal_mode = OFF; PRAGMA ignore_check_constraints = ON; `

	historyRows = `WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < ?1),
h AS (SELECT i, i % ?3 = 0 AS rare, i % 10 = 3 AS failed, (?2 + i) * 1000 AS at, unhex(printf('%012x70008%015x', ?2 + i, i)) AS id,
	printf('%08x-0000-4000-8000-00000000cafe', i) AS task_id FROM n) `
	historyAgent = `iif(rare, (SELECT agent_no FROM agents WHERE name = 'rare'), (SELECT agent_no FROM agents WHERE name = 'usual'))`

	historyTasks = `INSERT INTO tasks (task_no, id, project_no, engine, task_id, name, queue, state, priority, args, kwargs, result, worker_name,
	runtime_ms, received_at, started_at, finished_at, created_at, updated_at)
SELECT i + 1, id, 1, 'celery', task_id, iif(rare, 'app.rare', 'app.task' || (i % 20)), iif(rare, 'rare', 'default'),
	iif(rare, 'revoked', iif(failed, 'failure', 'success')), iif(rare, 'high', 'normal'), '[1041,"ada@example.com"]',
	'{"template":"receipt","language":"en"}', '{"sent":true}', iif(rare, 'rare@vm', 'web@vm'), i % 900, at, at, at, at, at FROM h`
	historyEvents = `INSERT INTO events (event_no, id, project_no, agent_no, task_no, engine, task_id, kind, occurred_at, payload)
SELECT i + 1, id, 1, ` + historyAgent + `, i + 1, 'celery', task_id, iif(rare, 'task.revoked', iif(failed, 'task.failed', 'task.succeeded')), at,
	'{"task_name":"app.task","queue":"default","worker":"web@vm","runtime_ms":412,"result":{"sent":true}}' FROM h`
	historyCommands = `INSERT INTO commands (id, project_no, agent_no, action, target_type, target_id, payload, status, result, issued_at,
	dispatched_at, completed_at, timeout_at)
SELECT id, 1, ` + historyAgent + `, iif(rare, 'purge_queue', 'cancel_task'), 'task', task_id, json_object('engine', 'celery', 'task_id', task_id),
	iif(rare, 'failed', 'completed'), '{"done":true}', at, at, at, at + 60000000 FROM h`

	historyGroups = `INSERT INTO failure_groups (id, project_no, fingerprint, engine, task_name, exception_class, frames, state, state_at, failures,
	first_seen_at, last_seen_at, sample_task_id, sample_exception)
SELECT column1, 1, hex(column1) || hex(column1), 'celery', 'app.task3', 'Refused', '[]', 'open', ?4, 1, ?4, ?4, '', 'Refused'
FROM (VALUES (?1), (?2), (?3))`
	historyFailures = `INSERT INTO failures SELECT iif(event_no % ?1 < 10, 2, iif(event_no < ?1, 3, 1)), occurred_at, event_no FROM events WHERE kind = 'task.failed'`
)

// WriteHistory gives the empty first project n tasks, n events and n commands by SQL, one a millisecond from two hours ago on,
// and restarts the appliance. A tenth of the tasks have failed. Rare tasks are revoked, and have the name app.rare, the queue rare,
// the worker rare@vm and a high priority; their events are task.revoked; rare commands are a purge_queue that failed.
func (s *Server) WriteHistory(n int) History {
	s.t.Helper()
	h := History{Agent: s.Mint("usual").ID, RareAgent: s.Mint("rare").ID, Group: uuid.New(), RareGroup: uuid.New(), PastGroup: uuid.New()}
	first := s.Now().Add(-2 * time.Hour)
	s.Stop()
	for _, insert := range []string{historyTasks, historyEvents, historyCommands} {
		s.Write(unchecked+historyRows+insert, n, first.UnixMilli(), n/RareRows)
	}
	s.Write(historyGroups, h.Group[:], h.RareGroup[:], h.PastGroup[:], first.UnixMicro())
	s.Write(historyFailures, n/RareRows)
	s.Restart()
	return h
}
