package notify

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// These queries find the outage of an agent or a worker that explains an event. Each returns one cause or none. An outage counts
// if it began no later than the time until.

func agentOutages(tx store.Reader, until time.Time, where string, args ...any) ([]Cause, error) {
	return store.All(tx, func(row *store.Row) (Cause, error) {
		c := Cause{Trigger: AgentOffline}
		err := row.Scan(&c.Name)
		return c, err
	}, `SELECT a.name FROM agents a WHERE a.state = 'offline' AND a.revoked_at IS NULL AND a.offline_since <= ? AND `+where,
		append([]any{until}, args...)...)
}

func outageOfAgent(tx store.Reader, agent uuid.UUID, until time.Time) ([]Cause, error) {
	return agentOutages(tx, until, `a.id = ?`, agent)
}

// outageOfEngine finds the engine's last agent to leave, if none is online.
func outageOfEngine(tx store.Reader, projectNo int64, engine string, until time.Time) ([]Cause, error) {
	return agentOutages(tx, until, `a.agent_no = (SELECT b.agent_no FROM agents b
		WHERE b.project_no = ? AND b.revoked_at IS NULL AND ? IN (SELECT value FROM json_each(b.engine_adapters))
		ORDER BY b.state = 'online' DESC, b.offline_since DESC LIMIT 1)`, projectNo, engine)
}

// outageOfQueue finds the queue's last worker to leave, if none is online. A worker that lists no queues may consume them all.
func outageOfQueue(tx store.Reader, projectNo int64, engine, queue string, until time.Time) ([]Cause, error) {
	var id uuid.UUID
	var isOutage bool
	worker := Cause{Trigger: WorkerOffline}
	err := tx.QueryRow(`SELECT id, name, (state = 'offline' OR offline_reason IS 'left_in_gap' OR offline_reason IS 'unresponsive') AND offline_notified
		AND replaced_by IS NULL AND offline_since > ?4 FROM workers
		WHERE project_no = ?1 AND engine = ?2 AND (queues = '[]' OR ?3 IN (SELECT value FROM json_each(queues)))
		ORDER BY state = 'online' DESC, offline_since DESC LIMIT 1`, projectNo, engine, queue, tx.Now().Add(-causeLifetime)).
		Scan(&id, &worker.Name, &isOutage)
	if err != nil {
		return nil, store.NoRowIsZero(err)
	}
	agents, err := agentOutages(tx, until, `a.agent_no =
		(SELECT s.agent_no FROM workers w JOIN agent_workers s ON s.agent_worker_no = w.slot_no WHERE w.id = ?)`, id)
	if err != nil || !isOutage {
		return agents, err
	}
	if len(agents) > 0 {
		worker.Behind = &agents[0]
	}
	return []Cause{worker}, nil
}

// scheduleFacts are what decides whether an event of a schedule is news.
type scheduleFacts struct {
	engine  string
	waiting int // buffered runs that were reported, counted up to 2
}

func selectScheduleFacts(tx store.Reader, id uuid.UUID) (f scheduleFacts, err error) {
	err = tx.QueryRow(`SELECT engine, (SELECT count(*) FROM
		(SELECT 1 FROM pending_fires p WHERE p.schedule_no = s.schedule_no AND NOT p.held AND NOT p.on_hold LIMIT 2))
		FROM schedules s WHERE id = ?`, id).Scan(&f.engine, &f.waiting)
	return f, store.NoRowIsZero(err)
}
