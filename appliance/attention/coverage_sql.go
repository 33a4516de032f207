package attention

import (
	"slices"
	"time"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/room"
	"signalbox/store"
)

// setup is what reports on a project's task queues.
type setup struct {
	workers, watchedWorkers     int64 // online
	schedules, watchedSchedules int64 // enabled
	queues                      int64

	hasAgent              bool // that has connected
	hasBroker             bool
	listens, hearsWorkers bool // through Celery's events
	missesSending         bool // the latest Celery tasks were first heard of when a worker had them
	usesCelery, knowsBeat bool
	hasSilentWorker       bool // that seems to run a task in a solo pool
	awaitsWorker          bool // that was there before a gap or a restart, and is neither heard nor reported as offline yet
	missedEvents          bool // lately, of workers for which no agent makes up
	mayHideRefusal        bool
	unreachable           []string // engines whose broker failed at the last read
}

func (s setup) inUse() bool { return s.hasAgent || s.hasBroker || s.workers+s.schedules+s.queues > 0 }

const (
	// The death of a worker that has neither a connection nor heartbeats among Celery's events raises no alert.
	sqlWatchedWorkers = `SELECT count(*), count(*) FILTER (WHERE slot_no IS NOT NULL OR by_stream), count(*) FILTER (WHERE by_stream) > 0
FROM workers INDEXED BY workers_recent WHERE project_no = ? AND offline_since IS NULL AND state = 'online'`

	// A reported schedule that was imported is watched as ours.
	sqlWatchedSchedules = `SELECT count(*), count(*) FILTER (WHERE scheduler = '` + schedule.Own + `' OR due_at IS NOT NULL)
FROM schedules s WHERE project_no = ?1 AND deleted_at IS NULL AND is_enabled AND (reported_by IS NULL OR NOT EXISTS (
	SELECT 1 FROM schedules o WHERE o.project_no = ?1 AND o.scheduler = '` + schedule.Own + `' AND o.name = s.name AND o.deleted_at IS NULL))`

	sqlReporters = `SELECT (SELECT count(*) FROM queues WHERE project_no = ?1),
EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL AND last_connect_at IS NOT NULL),
EXISTS (SELECT 1 FROM brokers WHERE project_no = ?1),
EXISTS (SELECT 1 FROM brokers WHERE project_no = ?1 AND events),
EXISTS (SELECT 1 FROM event_stream_processes WHERE project_no = ?1),
EXISTS (SELECT 1 FROM workers WHERE project_no = ?1 AND engine = 'celery')
	OR EXISTS (SELECT 1 FROM brokers WHERE project_no = ?1 AND engine = 'celery'),
EXISTS (SELECT 1 FROM schedules WHERE project_no = ?1 AND scheduler = 'celery-beat' AND deleted_at IS NULL)
	OR EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL AND instr(scheduler_adapters, '"celery-beat"'))`

	sqlUnheard = `SELECT EXISTS (SELECT 1 FROM workers INDEXED BY workers_recent
	WHERE project_no = ?1 AND offline_since BETWEEN ?3 AND ?2 AND offline_reason = 'busy'),
EXISTS (SELECT 1 FROM event_stream_gaps WHERE project_no = ?1 AND until > ?3) AND (
	EXISTS (SELECT 1 FROM workers INDEXED BY workers_recent WHERE project_no = ?1 AND offline_since IS NULL AND by_stream)
	OR EXISTS (SELECT 1 FROM workers INDEXED BY workers_recent WHERE project_no = ?1 AND offline_since > ?3 AND by_stream))`

	sqlAwaitsWorker = `SELECT EXISTS (SELECT 1 FROM workers INDEXED BY workers_recent WHERE project_no = ? AND offline_since > ?
AND offline_reason IN ('server_restart', 'not_listening', 'left_in_gap') AND NOT offline_notified AND replaced_by IS NULL)`

	sqlMissesSending = `SELECT coalesce(max(kind = 'task.received') AND NOT max(kind = 'task.sent'), 0) FROM (SELECT kind, engine
FROM events INDEXED BY events_identity WHERE project_no = ? ORDER BY occurred_at DESC LIMIT 1000) w WHERE engine = 'celery'`
)

func selectSetup(tx store.Reader, projectNo int64) (s setup, err error) {
	var hasStreamWorker bool
	err = tx.QueryRow(sqlWatchedWorkers, projectNo).Scan(&s.workers, &s.watchedWorkers, &hasStreamWorker)
	if err != nil {
		return s, err
	}
	err = tx.QueryRow(sqlWatchedSchedules, projectNo).Scan(&s.schedules, &s.watchedSchedules)
	if err != nil {
		return s, err
	}
	err = tx.QueryRow(sqlMissesSending, projectNo).Scan(&s.missesSending)
	if err != nil {
		return s, err
	}
	err = tx.QueryRow(sqlUnheard, projectNo, tx.Now().Add(-time.Minute), tx.Now().Add(-overFor)).Scan(&s.hasSilentWorker, &s.missedEvents)
	if err != nil {
		return s, err
	}
	err = tx.QueryRow(sqlAwaitsWorker, projectNo, tx.Now().Add(-overFor)).Scan(&s.awaitsWorker)
	if err != nil {
		return s, err
	}
	brokers, err := broker.OfProject(tx, projectNo)
	if err != nil {
		return s, err
	}
	s.mayHideRefusal = slices.ContainsFunc(brokers, func(b broker.Broker) bool { return b.MayHideRefusal() })
	for i := range brokers {
		if brokers[i].Error != "" {
			s.unreachable = append(s.unreachable, brokers[i].Engine)
		}
	}
	err = tx.QueryRow(sqlReporters, projectNo).Scan(&s.queues, &s.hasAgent, &s.hasBroker, &s.listens, &s.hearsWorkers, &s.usesCelery, &s.knowsBeat)
	s.hearsWorkers = s.hearsWorkers || hasStreamWorker
	return s, err
}

// hadWorkerWithoutAgent reports whether Celery's events were the only witness of a worker that had not gone by the time. The start of
// the server dates the absence of each one that was online by its last heartbeat.
func hadWorkerWithoutAgent(tx store.Reader, projectNo int64, at time.Time) (had bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM workers INDEXED BY workers_recent WHERE project_no = ?1 AND offline_since IS NULL AND by_stream)
	OR EXISTS (SELECT 1 FROM workers INDEXED BY workers_recent WHERE project_no = ?1 AND offline_since > ?2 AND by_stream)`,
		projectNo, at.Add(-time.Minute))
}

const sqlCountProject = `SELECT
EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL) OR EXISTS (SELECT 1 FROM tasks WHERE project_no = ?1)
	OR EXISTS (SELECT 1 FROM schedules WHERE project_no = ?1 AND deleted_at IS NULL),
(SELECT count(*) FROM failure_groups WHERE project_no = ?1 AND state = 'open'),
(SELECT count(*) FROM agents a CROSS JOIN commands c INDEXED BY commands_open ON c.agent_no = a.agent_no
	AND c.status IN ('pending', 'dispatched') WHERE a.project_no = ?1 AND a.revoked_at IS NULL),
(SELECT count(*) FROM workers WHERE project_no = ?1 AND state = 'online'), q.*
FROM (SELECT count(*), count(pending_count), CAST(total(pending_count) AS INTEGER) FROM queues WHERE project_no = ?1) q`

func countProject(tx store.Reader, projectNo int64) (ProjectSummary, error) {
	p := ProjectSummary{Workers: new(WorkerCounts), Queues: new(QueueCounts), OpenFailures: new(int64), OpenCommands: new(int64)}
	err := tx.QueryRow(sqlCountProject, projectNo).Scan(&p.InUse, p.OpenFailures, p.OpenCommands,
		&p.Workers.Online, &p.Queues.Total, &p.Queues.WithDepth, &p.Queues.Waiting)
	if err != nil {
		return p, err
	}
	down, err := watch.DownWorkers(tx, projectNo)
	p.Workers.Offline = int64(len(down))
	return p, err
}

// countRooms counts the rooms that the actor sees and that are not archived.
func countRooms(tx store.Reader, by room.Actor) (*int64, error) {
	n := new(int64)
	return n, tx.QueryRow(`SELECT count(*) FROM rooms r WHERE r.deleted_at IS NULL AND r.archived_at IS NULL AND `+room.VisibleSQL,
		room.VisibleArgs(by)...).Scan(n)
}

func countArchive(tx store.Reader) (*ArchiveCounts, error) {
	a := new(ArchiveCounts)
	return a, tx.QueryRow(`SELECT count(*), (SELECT count(*) FROM archive_jobs WHERE `+jobsql.Open+`)
		FROM daemons WHERE forgotten_at IS NULL`).Scan(&a.Daemons, &a.OpenJobs)
}
