package task

import "signalbox/store"

// How many of a project's tasks are compared with the failed ones. The earlier ones only show whether a name's arguments vary.
const (
	maxLaterCalls   = 5000
	maxEarlierCalls = 200
)

const sqlCall = `SELECT t.project_no, t.engine, t.task_id, t.id, t.name, t.args, t.kwargs,
(t.state = 'failure' OR ` + SQLMissing + ` OR ` + sqlUnstarted + ` OR ` + SQLIsExpired + `) IS TRUE,
` + sqlHasRetry + `x.state IN ('retried', 'unconfirmed')),
t.state IN ('revoked', 'unknown') OR ` + sqlCancelled + `, EXISTS (SELECT 1 FROM task_retries x INDEXED BY task_retries_by_new_task
WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.new_task_id = t.task_id AND x.task_id <> t.task_id) FROM tasks t `

func scanCall(row *store.Row) (c call, err error) {
	var args, kwargs []byte
	err = row.Scan(&c.ProjectNo, &c.Engine, &c.TaskID, &c.id, &c.name, &args, &kwargs, &c.failed, &c.hasRetry, &c.isVoid, &c.isRetry)
	positional, named := inCommonForm(args), inCommonForm(kwargs)
	c.arguments, c.signature = positional+" "+named, signatureOf(positional, named)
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

// selectCallsDuring lists the calls like c that have arrived since a bulk retry began, except those that it has made.
func selectCallsDuring(tx store.Reader, c call, parentNo int64) ([]call, error) {
	return store.All(tx, scanCall, sqlCall+`WHERE t.task_no IN (SELECT task_no FROM tasks WHERE project_no = ?1 AND id > coalesce(
		(SELECT id FROM (SELECT id, created_at FROM tasks WHERE project_no = ?1 ORDER BY id DESC LIMIT ?2)
		WHERE created_at <= (SELECT issued_at FROM commands WHERE command_no = ?3) LIMIT 1), x'') ORDER BY id DESC LIMIT ?2)
		AND +t.engine = ?4 AND +t.name = ?5 AND instr(coalesce(t.args, '') || coalesce(t.kwargs, ''), ?6) > 0
		AND NOT EXISTS (SELECT 1 FROM task_retries x INDEXED BY task_retries_by_new_task CROSS JOIN commands k ON k.command_no = x.command_no
		WHERE x.project_no = ?1 AND x.engine = t.engine AND x.new_task_id = t.task_id AND k.parent_no = ?3)`,
		c.ProjectNo, maxLaterCalls, parentNo, c.Engine, c.name, c.clue())
}
