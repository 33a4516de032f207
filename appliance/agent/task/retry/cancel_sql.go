package retry

import "signalbox/store"

// The server's repeats have no issuer.
const sqlFromRepeats = ` FROM commands r INDEXED BY commands_cancels
WHERE r.project_no = ?1 AND r.action = 'cancel_task' AND r.target_id = c.target_id AND r.command_no > c.command_no AND r.issued_by IS NULL`

// A retry under a new id is another task, and leaves the cancel in force. One that not every worker has confirmed counts too.
const sqlCancel = `SELECT c.command_no, c.id, c.agent_no, c.issued_at, c.completed_at,
(SELECT count(*)` + sqlFromRepeats + `), (SELECT max(r.issued_at)` + sqlFromRepeats + `)
FROM commands c INDEXED BY commands_cancels
WHERE c.project_no = ?1 AND c.action = 'cancel_task' AND c.target_id = ?2 || ':' || ?3 AND c.issued_by IS NOT NULL
AND (c.status = 'completed' OR c.status = 'failed' AND c.result ->> 'indeterminate')
AND NOT EXISTS (SELECT 1 FROM task_retries x WHERE x.project_no = ?1 AND x.engine = ?2 AND x.task_id = ?3 AND x.command_no > c.command_no
  AND x.state <> 'none' AND coalesce(x.new_task_id, ?3) = ?3)
ORDER BY c.command_no DESC LIMIT 1`

// CancelOf finds the Cancel of a task.
func CancelOf(tx store.Reader, projectNo int64, engine, taskID string) (c Cancel, err error) {
	err = tx.QueryRow(sqlCancel, projectNo, engine, taskID).
		Scan(&c.CommandNo, &c.CommandID, &c.AgentNo, &c.IssuedAt, &c.CompletedAt, &c.Repeats, &c.RepeatedAt)
	return c, store.NoRowIsZero(err)
}

// HasCancels reports whether the project has any command to cancel a task.
func HasCancels(tx store.Reader, projectNo int64) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM commands INDEXED BY commands_cancels WHERE project_no = ? AND action = 'cancel_task')`,
		projectNo)
}

// SelectCancelRoute returns the project's slug, and whether the server or an online agent of the engine can take a cancel.
func SelectCancelRoute(tx store.Reader, projectNo int64, engine string) (project string, hasAgent bool, err error) {
	err = tx.QueryRow(`SELECT slug, EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL AND state = 'online'
AND ?2 IN (SELECT value FROM json_each(engine_adapters))) OR EXISTS (SELECT 1 FROM brokers WHERE project_no = ?1 AND engine = ?2 AND control)
FROM projects WHERE project_no = ?1`, projectNo, engine).Scan(&project, &hasAgent)
	return project, hasAgent, err
}
