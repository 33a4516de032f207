package attention

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// These read what a case's causes and its end follow from.

type departedWorker struct {
	id           uuid.UUID
	name         string
	reason       agent.EndReason
	offlineSince time.Time
}

func selectWorkersOfAgent(tx store.Reader, projectNo int64, agentID uuid.UUID, since time.Time) ([]departedWorker, error) {
	return store.All(tx, func(row *store.Row) (w departedWorker, err error) {
		err = row.Scan(&w.id, &w.name, &w.reason, &w.offlineSince)
		return w, err
	}, `SELECT w.id, w.name, coalesce(w.offline_reason, ''), w.offline_since FROM workers w INDEXED BY workers_recent
CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no CROSS JOIN agents a ON a.agent_no = s.agent_no
WHERE w.project_no = ? AND w.offline_since > ? AND a.id = ? ORDER BY w.offline_since DESC`, projectNo, since, agentID)
}

func selectOnlineWorkersOfAgent(tx store.Reader, projectNo int64, agentID uuid.UUID) (names []string, err error) {
	return store.Column[string](tx, `SELECT w.name FROM workers w INDEXED BY workers_recent
CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no CROSS JOIN agents a ON a.agent_no = s.agent_no
WHERE w.project_no = ? AND w.offline_since IS NULL AND a.id = ? ORDER BY w.name`, projectNo, agentID)
}

// selectAgentOfWorker returns uuid.Nil for a worker without a connection of its own.
func selectAgentOfWorker(tx store.Reader, workerID uuid.UUID) (id uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT a.id FROM workers w CROSS JOIN agent_workers s ON s.agent_worker_no = w.slot_no
CROSS JOIN agents a ON a.agent_no = s.agent_no WHERE w.id = ?`, workerID).Scan(&id)
	return id, store.NoRowIsZero(err)
}

// selectAgentsIfAllAway returns the agents of an engine, unless one of them is online.
func selectAgentsIfAllAway(tx store.Reader, projectNo int64, engine string) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `WITH own AS (SELECT id, state, offline_since FROM agents
WHERE project_no = ? AND revoked_at IS NULL AND ? IN (SELECT value FROM json_each(engine_adapters)))
SELECT id FROM own WHERE NOT EXISTS (SELECT 1 FROM own WHERE state = 'online') ORDER BY offline_since DESC LIMIT 1`, projectNo, engine)
}

type agentState struct {
	name                string
	isOnline, isRevoked bool
}

func selectAgentState(tx store.Reader, id uuid.UUID) (a agentState, found bool, err error) {
	found, err = store.Found(tx.QueryRow(`SELECT name, state = 'online', revoked_at IS NOT NULL FROM agents WHERE id = ?`, id).
		Scan(&a.name, &a.isOnline, &a.isRevoked))
	return a, found, err
}

func commandWasDispatched(tx store.Reader, id uuid.UUID) (dispatched bool, err error) {
	err = tx.QueryRow(`SELECT dispatched_at IS NOT NULL FROM commands WHERE id = ?`, id).Scan(&dispatched)
	return dispatched, store.NoRowIsZero(err)
}

type workerState struct {
	name, successor string
	isOnline        bool // it, or else its successor
	reason          agent.EndReason
	offlineSince    time.Time
}

// selectWorkerState follows a worker to the last one that has taken its place.
func selectWorkerState(tx store.Reader, id uuid.UUID) (w workerState, found bool, err error) {
	found, err = store.Found(tx.QueryRow(`WITH RECURSIVE line (no, step) AS (SELECT worker_no, 0 FROM workers WHERE id = ?1
UNION ALL SELECT w.replaced_by, step + 1 FROM line CROSS JOIN workers w ON w.worker_no = line.no WHERE w.replaced_by IS NOT NULL AND step < 1000)
SELECT (SELECT name FROM workers WHERE id = ?1), iif(step > 0, w.name, ''), w.state = 'online', coalesce(w.offline_reason, ''), w.offline_since
FROM line CROSS JOIN workers w ON w.worker_no = line.no ORDER BY step DESC LIMIT 1`, id).
		Scan(&w.name, &w.successor, &w.isOnline, &w.reason, &w.offlineSince))
	return w, found, err
}

// followsACrash reports whether a worker has taken the place of one that crashed under another name.
func followsACrash(tx store.Reader, projectNo int64, id uuid.UUID) (follows bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM workers INDEXED BY workers_recent WHERE project_no = ? AND offline_since > ?
AND crashes > 0 AND replaced_by = (SELECT worker_no FROM workers WHERE id = ?))`, projectNo, tx.Now().Add(-overFor), id)
}

type queueState struct {
	name                string
	isConsumed, isEmpty bool
	lastSeenAt          time.Time
}

// selectQueueState takes for a consumer one that the broker counts, an online worker that lists the queue, or a start of one of the
// newest tasks after the time.
func selectQueueState(tx store.Reader, id uuid.UUID, since time.Time) (q queueState, found bool, err error) {
	found, err = store.Found(tx.QueryRow(`SELECT name, coalesce(consumer_count > 0,
EXISTS (SELECT 1 FROM workers w, json_each(w.queues) listed WHERE w.project_no = q.project_no AND w.offline_since IS NULL
	AND w.engine = q.engine AND listed.value = q.name)
OR EXISTS (SELECT 1 FROM tasks t NOT INDEXED WHERE t.task_no > (SELECT max(task_no) FROM tasks) - 20000 AND t.project_no = q.project_no
	AND t.engine = q.engine AND t.queue = q.name AND t.started_at > ?2)),
pending_count IS 0, `+task.SQLQueueLastSeen+` FROM queues q WHERE id = ?1`, id, since).Scan(&q.name, &q.isConsumed, &q.isEmpty, &q.lastSeenAt))
	return q, found, err
}

// selectQueueIDs finds the queue with the name. For "", which is the default queue, it finds the one that is named like its engine or "default".
func selectQueueIDs(tx store.Reader, projectNo int64, engine, name string) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM queues WHERE project_no = ?1 AND engine = ?2
AND name IN (iif(?3 = '', ?2, ?3), iif(?3 = '', 'default', ?3))`, projectNo, engine, name)
}

type brokerState struct {
	isConnected, isRead bool
	reports             int // by agents, whether they are online or not
}

func selectBrokerState(tx store.Reader, projectNo int64, engine string) (b brokerState, err error) {
	err = tx.QueryRow(`SELECT count(*) > 0, coalesce(min(error = ''), 0), (SELECT count(*) FROM agents a CROSS JOIN broker_reports r USING (agent_no)
WHERE a.project_no = ?1 AND a.revoked_at IS NULL AND iif(r.engine = '', 'celery', r.engine) = ?2)
FROM brokers WHERE project_no = ?1 AND engine = ?2`, projectNo, engine).Scan(&b.isConnected, &b.isRead, &b.reports)
	return b, err
}

// runWasSent reports whether a run, or a later one of its schedule, has gone to an agent.
func runWasSent(tx store.Reader, fireID uuid.UUID) (sent bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM fires f CROSS JOIN fires later ON later.schedule_no = f.schedule_no
WHERE f.fire_id = ? AND later.scheduled_for >= f.scheduled_for AND later.command_id IS NOT NULL AND later.status <> 'buffer_expired')`, fireID)
}

type scheduleState struct {
	name                       string
	isEnabled, isOverdue, gone bool
	seenAt                     time.Time
}

func selectScheduleState(tx store.Reader, id uuid.UUID) (s scheduleState, err error) {
	found, err := store.Found(tx.QueryRow(`SELECT name, is_enabled, overdue_at IS NOT NULL, deleted_at IS NOT NULL, seen_at
FROM schedules WHERE id = ?`, id).Scan(&s.name, &s.isEnabled, &s.isOverdue, &s.gone, &s.seenAt))
	s.gone = s.gone || !found
	return s, err
}

// failureState is a failure group with its newest failure.
type failureState struct {
	state, engine, task, class string
	taskID, exception          string
	lastAt                     time.Time
	eventID, queue             string
}

func selectFailureState(tx store.Reader, id uuid.UUID) (g failureState, found bool, err error) {
	var event uuid.NullUUID
	found, err = store.Found(tx.QueryRow(`SELECT state, engine, task_name, exception_class, sample_task_id, sample_exception,
last_seen_at, (SELECT id FROM events WHERE event_no = (SELECT event_no FROM failures f WHERE f.failure_group_no = g.failure_group_no
	ORDER BY occurred_at DESC, event_no DESC LIMIT 1)),
coalesce((SELECT queue FROM tasks t WHERE t.project_no = g.project_no AND t.engine = g.engine AND t.task_id = g.sample_task_id), '')
FROM failure_groups g WHERE id = ?`, id).
		Scan(&g.state, &g.engine, &g.task, &g.class, &g.taskID, &g.exception, &g.lastAt, &event, &g.queue))
	if event.Valid {
		g.eventID = event.UUID.String()
	}
	return g, found, err
}

// selectChannelState reports whether a channel is enabled, and whether its latest message that has ended was delivered.
func selectChannelState(tx store.Reader, id uuid.UUID) (isEnabled, delivers bool, err error) {
	err = tx.QueryRow(`SELECT is_enabled, coalesce((SELECT state = 'delivered' FROM notifications n WHERE n.channel_no = c.channel_no
AND state <> 'pending' ORDER BY created_at DESC, id DESC LIMIT 1), 0) FROM notification_channels c WHERE id = ?`, id).Scan(&isEnabled, &delivers)
	return isEnabled, delivers, store.NoRowIsZero(err)
}

type deepQueue struct {
	id           uuid.UUID
	engine, name string
	depth        int64
}

func selectDeepQueues(tx store.Reader, projectNo, depth int64, since time.Time) ([]deepQueue, error) {
	return store.All(tx, func(row *store.Row) (q deepQueue, err error) {
		err = row.Scan(&q.id, &q.engine, &q.name, &q.depth)
		return q, err
	}, `SELECT id, engine, name, pending_count FROM queues q WHERE project_no = ? AND pending_count > ? AND `+task.SQLQueueLastSeen+` >= ?`,
		projectNo, depth, since)
}

// isScheduled reports whether an enabled schedule of any scheduler sends tasks of that name.
func isScheduled(tx store.Reader, projectNo int64, task string) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM schedules WHERE project_no = ? AND deleted_at IS NULL AND is_enabled AND task_name = ?)`,
		projectNo, task)
}

// selectSchedulesOfBeat names the enabled entries of an agent that runs in Celery beat, unless one has run after the time.
// An agent with an engine may as well run in a web server that reads the same entries.
func selectSchedulesOfBeat(tx store.Reader, projectNo int64, agentID uuid.UUID, after time.Time) ([]string, error) {
	return store.Column[string](tx, `WITH entries AS (SELECT s.name, s.seen_at FROM agents a CROSS JOIN schedules s ON s.project_no = ?1
WHERE a.id = ?2 AND json_array_length(a.engine_adapters) = 0 AND s.reported_by = a.agent_no AND s.scheduler = 'celery-beat'
AND s.deleted_at IS NULL AND s.is_enabled)
SELECT name FROM entries WHERE NOT EXISTS (SELECT 1 FROM entries WHERE seen_at > ?3) ORDER BY name`, projectNo, agentID, after)
}

// timedOutTrigger is a command that asked another scheduler to run a schedule.
type timedOutTrigger struct {
	id       uuid.UUID
	schedule string // as that scheduler names it
	at       time.Time
	wasSent  bool
}

// A later trigger of the same schedule makes up for it.
const sqlTimedOutTriggers = `SELECT c.id, c.target_id, c.completed_at, c.dispatched_at IS NOT NULL FROM commands c INDEXED BY commands_triggers
WHERE c.project_no = ?1 AND c.action GLOB 'schedule.trigger_now*' AND c.completed_at > ?2 AND c.status = 'timeout'
AND NOT EXISTS (SELECT 1 FROM commands l INDEXED BY commands_triggers WHERE l.project_no = ?1 AND l.action GLOB 'schedule.trigger_now*'
  AND l.completed_at >= c.issued_at AND l.command_no > c.command_no AND l.status = 'completed' AND l.target_id = c.target_id
  AND l.payload ->> 'scheduler' = c.payload ->> 'scheduler')
ORDER BY c.completed_at DESC`

func selectTimedOutTriggers(tx store.Reader, projectNo int64, since time.Time) ([]timedOutTrigger, error) {
	return store.All(tx, func(row *store.Row) (t timedOutTrigger, err error) {
		err = row.Scan(&t.id, &t.schedule, &t.at, &t.wasSent)
		return t, err
	}, sqlTimedOutTriggers, projectNo, since)
}
