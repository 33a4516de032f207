package notify

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// These queries find the outage of an agent, a broker or a worker that explains an occurrence. Each returns one cause or none.

const (
	sqlOfflineAgents = `SELECT a.name, a.offline_since FROM agents a WHERE a.state = 'offline' AND a.revoked_at IS NULL AND `
	sqlReported      = `a.offline_told IS a.offline_since`
)

func agentOutages(tx store.Reader, where string, args ...any) ([]Cause, error) {
	return store.All(tx, func(row *store.Row) (Cause, error) {
		c := Cause{Trigger: AgentOffline}
		err := row.Scan(&c.Name, &c.Since)
		return c, err
	}, sqlOfflineAgents+where+` ORDER BY a.offline_since DESC LIMIT 1`, args...)
}

func outageOfAgent(tx store.Reader, agent uuid.UUID) ([]Cause, error) {
	return agentOutages(tx, sqlReported+` AND a.id = ?`, agent)
}

func outageBehindWorker(tx store.Reader, worker uuid.UUID) ([]Cause, error) {
	return agentOutages(tx, sqlReported+` AND a.agent_no =
		(SELECT s.agent_no FROM workers w JOIN agent_workers s ON s.agent_worker_no = w.slot_no WHERE w.id = ?)`, worker)
}

// outageOfEngine finds the engine's last agent to leave, if none is online. With inGrace, its alert may be still to come.
func outageOfEngine(tx store.Reader, projectNo int64, engine string, inGrace bool) ([]Cause, error) {
	return agentOutages(tx, `(?3 OR `+sqlReported+`) AND a.agent_no = (SELECT b.agent_no FROM agents b
		WHERE b.project_no = ?1 AND b.revoked_at IS NULL AND ?2 IN (SELECT value FROM json_each(b.engine_adapters))
		ORDER BY b.state = 'online' DESC, b.offline_since DESC LIMIT 1)`, projectNo, engine, inGrace)
}

// outageOfBroker finds the engine's connected broker, if it was reported as unreachable. That explains nothing for long, since only
// the server may be unable to reach it.
func outageOfBroker(tx store.Reader, projectNo int64, engine string) ([]Cause, error) {
	return store.All(tx, func(row *store.Row) (Cause, error) {
		c := Cause{Trigger: BrokerUnreachable}
		err := row.Scan(&c.Name, &c.Since)
		return c, err
	}, `SELECT target, failing_since FROM brokers WHERE project_no = ? AND engine = ? AND alerted AND failing_since > ?`,
		projectNo, engine, tx.Now().Add(-CauseLifetime))
}

// outageOfQueue finds the queue's last worker to leave, if none is online. The queue "" stands for any, and a worker that lists no
// queues may consume them all.
func outageOfQueue(tx store.Reader, projectNo int64, engine, queue string) ([]Cause, error) {
	var (
		id       uuid.UUID
		reported bool
	)
	worker := Cause{Trigger: WorkerOffline}
	err := tx.QueryRow(`SELECT id, name, offline_since, state = 'offline' AND offline_notified AND replaced_by IS NULL FROM workers
		WHERE project_no = ?1 AND engine = ?2 AND (?3 = '' OR queues = '[]' OR ?3 IN (SELECT value FROM json_each(queues)))
		ORDER BY state = 'online' DESC, offline_since DESC LIMIT 1`, projectNo, engine, queue).Scan(&id, &worker.Name, &worker.Since, &reported)
	if err != nil {
		return nil, store.NoRowIsZero(err)
	}
	agents, err := outageBehindWorker(tx, id)
	if err != nil || !reported || tx.Now().Sub(worker.Since) >= CauseLifetime {
		return agents, err
	}
	if len(agents) > 0 {
		worker.Behind = &agents[0]
	}
	return []Cause{worker}, nil
}

// scheduleFacts are what decides whether an alert about a schedule is news.
type scheduleFacts struct {
	engine, queue string
	overdue       bool
	waiting       int // buffered runs that were reported, counted up to 2
}

func selectScheduleFacts(tx store.Reader, id uuid.UUID) (f scheduleFacts, err error) {
	err = tx.QueryRow(`SELECT engine, coalesce(queue, ''), overdue_at IS NOT NULL, (SELECT count(*) FROM
		(SELECT 1 FROM pending_fires p WHERE p.schedule_no = s.schedule_no AND NOT p.held AND NOT p.on_hold LIMIT 2))
		FROM schedules s WHERE id = ?`, id).Scan(&f.engine, &f.queue, &f.overdue, &f.waiting)
	return f, store.NoRowIsZero(err)
}
