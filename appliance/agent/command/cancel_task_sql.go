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

// wasCancelled reports whether an agent has cancelled the task.
func wasCancelled(tx store.Reader, projectNo int64, engine, taskID string) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (`+sqlCancelsOf+` AND status = 'completed')`, projectNo, engine+":"+taskID).Scan(&found)
	return found, err
}

// cancelFollows reports whether a cancel of the same task was sent after a time, or still waits for the agent.
func cancelFollows(tx store.Reader, cancel Command, agentNo int64, at time.Time) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (`+sqlCancelsOf+` AND (status = 'pending' AND agent_no = ?3
		OR status IN ('dispatched', 'completed') AND dispatched_at > ?4))`, cancel.ProjectNo, cancel.TargetID, agentNo, at).Scan(&found)
	return found, err
}

func setWithdrewRetry(tx *store.Tx, cancelNo int64) error {
	_, err := tx.Exec(`UPDATE commands SET withdrew_retry = 1 WHERE command_no = ?`, cancelNo)
	return err
}

func selectSlug(tx store.Reader, projectNo int64) (slug string, err error) {
	err = tx.QueryRow(`SELECT slug FROM projects WHERE project_no = ?`, projectNo).Scan(&slug)
	return slug, err
}
