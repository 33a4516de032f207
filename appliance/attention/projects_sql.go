package attention

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/notify"
	"signalbox/store"
)

type openFailure struct {
	id                       uuid.UUID
	task, class, frame       string
	fingerprint              string
	byPerson                 bool // somebody has reopened it
	failures, reopened       int64
	firstAt, lastAt, stateAt time.Time
	recent                   int64     // of its latest recentFailures, those that are still stored
	recentFrom               time.Time // the oldest of those
}

const (
	sqlRecentFailures = `(SELECT occurred_at FROM failures f WHERE f.failure_group_no = g.failure_group_no ORDER BY occurred_at DESC LIMIT ?2)`
	sqlOpenFailures   = `SELECT id, task_name, exception_class, coalesce(frames ->> 0, ''), failures, reopened, first_seen_at, last_seen_at,
state_at, fingerprint, state_by IS NOT NULL, (SELECT count(*) FROM ` + sqlRecentFailures + `),
coalesce((SELECT min(occurred_at) FROM ` + sqlRecentFailures + `), last_seen_at)
FROM failure_groups g INDEXED BY failure_groups_open WHERE project_no = ?1 AND state = 'open'`
)

func selectOpenFailures(tx store.Reader, projectNo int64) ([]openFailure, error) {
	return store.All(tx, func(row *store.Row) (g openFailure, err error) {
		err = row.Scan(&g.id, &g.task, &g.class, &g.frame, &g.failures, &g.reopened, &g.firstAt, &g.lastAt, &g.stateAt, &g.fingerprint, &g.byPerson,
			&g.recent, &g.recentFrom)
		return g, err
	}, sqlOpenFailures, projectNo, recentFailures)
}

const sqlSuccessfulRetries = `SELECT count(*) FROM (SELECT event_no FROM failures WHERE occurred_at <= ?2
AND failure_group_no = (SELECT failure_group_no FROM failure_groups WHERE id = ?1) ORDER BY occurred_at DESC LIMIT ?4) w
CROSS JOIN events e ON e.event_no = w.event_no CROSS JOIN tasks t ON t.task_no = e.task_no
CROSS JOIN task_retries x ON x.project_no = t.project_no AND x.engine = t.engine AND x.task_id = t.task_id
CROSS JOIN tasks n ON n.project_no = x.project_no AND n.engine = x.engine AND n.task_id = x.new_task_id
WHERE x.state = 'retried' AND +n.state = 'success' AND n.finished_at > ?2 AND n.finished_at < ?3`

// ofRetries counts the retries of the group's latest failures that have succeeded between the times.
func (s storedSuccesses) ofRetries(group uuid.UUID, from, until time.Time) (n int64, err error) {
	return store.Scalar[int64](s.tx, sqlSuccessfulRetries, group, from, until, recentFailures)
}

// awaitedAgent is an agent with its pending commands, and the oldest of them.
type awaitedAgent struct {
	id, oldest                     uuid.UUID
	name                           string
	state                          agent.State
	commands                       int64
	offlineAt, issuedAt, timeoutAt time.Time
	lastSeenAt                     time.Time
}

// Beside a single min(), SQLite takes bare columns from the row that has the minimum.
const sqlAwaitedAgents = `SELECT a.id, a.name, a.state, a.offline_since, count(c.command_no), min(c.issued_at), c.id, c.timeout_at,
` + agent.SQLLastSeen + `
FROM agents a LEFT JOIN commands c INDEXED BY commands_open
ON c.agent_no = a.agent_no AND c.status IN ('pending', 'dispatched') AND c.status <> 'dispatched' AND NOT c.on_hold
WHERE a.project_no = ? AND a.revoked_at IS NULL GROUP BY a.name HAVING a.state = 'offline' OR count(c.command_no) > 0`

// selectAwaitedAgents returns the agents that are offline or have pending commands.
func selectAwaitedAgents(tx store.Reader, projectNo int64) ([]awaitedAgent, error) {
	return store.All(tx, func(row *store.Row) (a awaitedAgent, err error) {
		err = row.Scan(&a.id, &a.name, &a.state, &a.offlineAt, &a.commands, &a.issuedAt, &a.oldest, &a.timeoutAt, &a.lastSeenAt)
		return a, err
	}, sqlAwaitedAgents, projectNo)
}

// waitingFires are the buffered fires of one schedule, and the oldest of them.
type waitingFires struct {
	engine, schedule           string
	oldest, scheduleID         uuid.UUID
	held                       bool
	fires                      int64
	since, until, scheduledFor time.Time
}

const sqlWaitingFires = `SELECT p.engine, s.name, f.fire_id, p.held, p.enqueued_at, p.expires_at, s.id, p.scheduled_for,
(SELECT count(*) FROM (SELECT 1 FROM pending_fires c WHERE c.schedule_no = s.schedule_no AND NOT c.on_hold LIMIT ?2))
FROM schedules s CROSS JOIN pending_fires p ON p.pending_fire_no = (SELECT pending_fire_no FROM pending_fires o
	WHERE o.schedule_no = s.schedule_no AND NOT o.on_hold ORDER BY o.engine, o.scheduled_for LIMIT 1) CROSS JOIN fires f USING (fire_no)
WHERE EXISTS (SELECT 1 FROM pending_fires WHERE project_no = ?1) AND s.project_no = ?1 AND s.deleted_at IS NULL ORDER BY p.scheduled_for`

// selectWaitingFires counts up to limit fires of each schedule.
func selectWaitingFires(tx store.Reader, projectNo int64, limit int) ([]waitingFires, error) {
	return store.All(tx, func(row *store.Row) (f waitingFires, err error) {
		err = row.Scan(&f.engine, &f.schedule, &f.oldest, &f.held, &f.since, &f.until, &f.scheduleID, &f.scheduledFor, &f.fires)
		return f, err
	}, sqlWaitingFires, projectNo, limit)
}

type brokenSchedule struct {
	id           uuid.UUID
	name, reason string
	since        time.Time
}

const sqlBrokenSchedules = `SELECT id, name, disabled_reason, updated_at FROM schedules INDEXED BY schedules_broken
WHERE project_no = ? AND disabled_reason IS NOT NULL AND deleted_at IS NULL AND is_enabled = 0`

// selectBrokenSchedules returns schedules that the server has turned off.
func selectBrokenSchedules(tx store.Reader, projectNo int64) ([]brokenSchedule, error) {
	return store.All(tx, func(row *store.Row) (s brokenSchedule, err error) {
		err = row.Scan(&s.id, &s.name, &s.reason, &s.since)
		return s, err
	}, sqlBrokenSchedules, projectNo)
}

// undelivered are the notifications that a channel has not taken, and the oldest of them.
type undelivered struct {
	id, oldest             uuid.UUID
	name, lastError        string
	notifications, dropped int64
	since                  time.Time
}

// A test is left out: whoever sent it has seen how it went. So is a dead message whose news has arrived with later ones.
const sqlUndelivered = `SELECT c.id, c.name, count(*), min(n.created_at), n.id, coalesce(n.last_error, ''), sum(n.state = 'dead')
FROM notification_channels c CROSS JOIN notifications n ON n.notification_no IN (
	SELECT notification_no FROM notifications INDEXED BY notifications_due
		WHERE channel_no = c.channel_no AND state = 'pending' AND (attempts > 0 OR c.failures > 0)
	UNION ALL SELECT notification_no FROM notifications d WHERE channel_no = c.channel_no AND state = 'dead' AND ended_at >= ?
		AND NOT ` + notify.SQLOvertaken + `)
WHERE c.project_no = ? AND c.is_enabled AND n.trigger <> 'test' GROUP BY c.name`

// selectUndelivered finds, by channel, notifications that wait after a failure or were given up since the time.
func selectUndelivered(tx store.Reader, projectNo int64, since time.Time) ([]undelivered, error) {
	return store.All(tx, func(row *store.Row) (c undelivered, err error) {
		err = row.Scan(&c.id, &c.name, &c.notifications, &c.since, &c.oldest, &c.lastError, &c.dropped)
		return c, err
	}, sqlUndelivered, since, projectNo)
}
