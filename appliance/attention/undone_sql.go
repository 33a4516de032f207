package attention

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

func selectAgentsAndQueues(tx store.Reader, projectNo int64, engine string) (agents, queues []uuid.UUID, err error) {
	agents, err = store.Column[uuid.UUID](tx, `SELECT id FROM agents WHERE project_no = ? AND revoked_at IS NULL
AND ? IN (SELECT value FROM json_each(engine_adapters))`, projectNo, engine)
	if err != nil {
		return nil, nil, err
	}
	queues, err = store.Column[uuid.UUID](tx, `SELECT id FROM queues WHERE project_no = ? AND engine = ?`, projectNo, engine)
	return agents, queues, err
}

// isScheduled reports whether an enabled schedule of any scheduler sends tasks of that name.
func isScheduled(tx store.Reader, projectNo int64, task string) (is bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM schedules WHERE project_no = ? AND deleted_at IS NULL AND is_enabled AND task_name = ?)`,
		projectNo, task).Scan(&is)
	return is, err
}

// selectSchedulesOfBeat names the enabled entries of an agent that runs in Celery beat, unless one has run after the time.
// An agent with an engine may as well run in a web server that reads the same entries.
func selectSchedulesOfBeat(tx store.Reader, projectNo int64, agentID uuid.UUID, after time.Time) ([]string, error) {
	return store.Column[string](tx, `WITH entries AS (SELECT s.name, s.seen_at FROM agents a CROSS JOIN schedules s ON s.project_no = ?1
WHERE a.id = ?2 AND json_array_length(a.engine_adapters) = 0 AND s.reported_by = a.agent_no AND s.scheduler = 'celery-beat'
AND s.deleted_at IS NULL AND s.is_enabled)
SELECT name FROM entries WHERE NOT EXISTS (SELECT 1 FROM entries WHERE seen_at > ?3) ORDER BY name`, projectNo, agentID, after)
}
