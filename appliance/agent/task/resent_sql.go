package task

import "signalbox/store"

// How many of a project's tasks are compared with the failed ones. The earlier ones only show whether a name's arguments vary.
const (
	maxLaterCalls   = 5000
	maxEarlierCalls = 200
)

const sqlCall = `SELECT t.project_no, t.engine, t.task_id, t.id, t.name, coalesce(t.args, '') || ' ' || coalesce(t.kwargs, ''),
(t.state = 'failure' OR ` + SQLMissing + ` OR ` + sqlUnstarted + `) IS TRUE,
t.state IN ('revoked', 'unknown') OR ` + sqlCancelled + `, EXISTS (SELECT 1 FROM task_retries x INDEXED BY task_retries_by_new_task
WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.new_task_id = t.task_id AND x.task_id <> t.task_id) FROM tasks t `

func scanCall(row *store.Row) (c call, err error) {
	err = row.Scan(&c.ProjectNo, &c.Engine, &c.TaskID, &c.id, &c.name, &c.arguments, &c.failed, &c.isVoid, &c.isRetry)
	return c, err
}

func selectCall(tx store.Reader, t RetryTarget) (call, error) {
	return scanCall(tx.QueryRow(sqlCall+`WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?`, t.ProjectNo, t.Engine, t.TaskID))
}

// selectCallsNear lists the calls of one name around the first, after the last, and among the project's newest tasks.
func selectCallsNear(tx store.Reader, first, last call) ([]call, error) {
	return store.All(tx, scanCall, sqlCall+`WHERE t.task_no IN (
		SELECT * FROM (SELECT task_no FROM tasks WHERE project_no = ?1 AND id < ?2 ORDER BY id DESC LIMIT ?4)
		UNION SELECT * FROM (SELECT task_no FROM tasks WHERE project_no = ?1 AND id >= ?2 ORDER BY id LIMIT ?5)
		UNION SELECT * FROM (SELECT task_no FROM tasks WHERE project_no = ?1 AND id > ?3 ORDER BY id LIMIT ?5)
		UNION SELECT * FROM (SELECT task_no FROM tasks WHERE project_no = ?1 AND id > ?3 ORDER BY id DESC LIMIT ?5))
		AND +t.engine = ?6 AND +t.name = ?7`,
		first.ProjectNo, first.id, last.id, maxEarlierCalls, maxLaterCalls, first.Engine, first.name)
}
