package command

import (
	"time"

	"signalbox/store"
)

const sqlFromCancelledTask = ` FROM tasks t WHERE t.project_no = c.project_no
	AND t.engine = substr(c.target_id, 1, instr(c.target_id, ':') - 1) AND t.task_id = substr(c.target_id, instr(c.target_id, ':') + 1)`

const sqlCancelledTaskStarted = `iif(c.action = 'cancel_task', EXISTS (SELECT 1` + sqlFromCancelledTask + ` AND t.started_at IS NOT NULL), 0)`

// sqlStateOfCancelledTask is "" for another action, and for a task that no event has reported.
const sqlStateOfCancelledTask = `coalesce(iif(c.action = 'cancel_task', (SELECT t.state` + sqlFromCancelledTask + `), NULL), '')`

// The note is the detail of the first entry in the command's timeline.
const sqlRetryNote = `coalesce(iif(c.action = 'cancel_task', (SELECT n.detail FROM command_transitions n
	WHERE n.command_no = c.command_no AND n.event = 'issued' LIMIT 1), NULL), '')`

const sqlCancelsOf = `SELECT 1 FROM commands INDEXED BY commands_cancels WHERE project_no = ?1 AND action = 'cancel_task' AND target_id = ?2`

// cancelFollows reports whether a cancel of the same task was sent after a time, or still waits for the agent.
func cancelFollows(tx store.Reader, cancel Command, agentNo int64, at time.Time) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (`+sqlCancelsOf+` AND (status = 'pending' AND agent_no = ?3
		OR status IN ('dispatched', 'completed') AND dispatched_at > ?4))`, cancel.ProjectNo, cancel.TargetID, agentNo, at)
}

func setWithdrewRetry(tx *store.Tx, cancelNo int64) error {
	return tx.Do(`UPDATE commands SET withdrew_retry = 1 WHERE command_no = ?`, cancelNo)
}

func projectsWithCancels(tx store.Reader) ([]int64, error) {
	return store.Column[int64](tx, `SELECT p.project_no FROM projects p WHERE p.is_active
		AND EXISTS (SELECT 1 FROM commands c INDEXED BY commands_cancels WHERE c.project_no = p.project_no AND c.action = 'cancel_task')`)
}

// newestCeleryProcess finds the connected process that was the last to appear until a time; zero if there is none. Its slot is
// named after its pid and start, so a reconnect does not count. Most agents state no role.
func newestCeleryProcess(tx store.Reader, projectNo int64, until time.Time) (at time.Time, agentNo int64, err error) {
	err = tx.QueryRow(`SELECT w.created_at, w.agent_no FROM agents a CROSS JOIN agent_workers w ON w.agent_no = a.agent_no
		WHERE a.project_no = ? AND instr(a.engine_adapters, '"celery"') AND w.state = 'online' AND w.created_at <= ?
		AND coalesce(w.role, '') NOT IN ('web', 'scheduler', 'beat') ORDER BY w.created_at DESC LIMIT 1`, projectNo, until).Scan(&at, &agentNo)
	return at, agentNo, store.NoRowIsZero(err)
}

// cancelledUnfinishedTasks lists the Celery tasks that a user cancelled before a worker started, unless a cancel has been sent since
// that worker listens, or was repeated too often. A task that no event has reported may still be in its queue.
func cancelledUnfinishedTasks(tx store.Reader, projectNo int64, started, listensAt time.Time, maxRepeats int) ([]string, error) {
	const later = ` FROM commands r INDEXED BY commands_cancels
		WHERE r.project_no = ?1 AND r.action = 'cancel_task' AND r.target_id = c.target_id AND r.command_no >= c.command_no`
	return store.Column[string](tx, `SELECT DISTINCT substr(c.target_id, length('celery:') + 1) FROM commands c INDEXED BY commands_cancels
		WHERE c.project_no = ?1 AND c.action = 'cancel_task' AND c.target_id GLOB 'celery:*'
		AND c.status = 'completed' AND c.issued_by IS NOT NULL AND c.issued_at < ?2
		AND NOT EXISTS (SELECT 1`+sqlFromCancelledTask+` AND t.state IN ('success', 'failure', 'revoked'))
		AND NOT EXISTS (SELECT 1`+later+` AND (r.status = 'pending' OR r.status IN ('dispatched', 'completed') AND r.dispatched_at > ?3))
		AND (SELECT count(*)`+later+` AND r.issued_by IS NULL) < ?4`, projectNo, started, listensAt, maxRepeats)
}
