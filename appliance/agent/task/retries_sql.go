package task

import (
	"strings"

	"signalbox/store"
)

// SQLIssuerName is the name of the person or key that issued the command c; NULL for anybody else.
const SQLIssuerName = `coalesce((SELECT name FROM people WHERE id = unhex(c.issued_by, '-')),
(SELECT name FROM api_keys WHERE id = unhex(c.issued_by, '-')))`

// SQLRetriedInBulk holds when a bulk retry has taken the task t since it ended last, and is at it or has succeeded.
const SQLRetriedInBulk = `EXISTS (SELECT 1 FROM bulk_retry_tasks r JOIN bulk_retries b ON b.bulk_retry_no = r.bulk_retry_no
WHERE r.task_id = t.task_id AND r.finished_at IS t.finished_at AND ` + SQLTakenTasks + ` AND b.project_no = t.project_no
AND b.engine = t.engine AND b.command_no IS NOT NULL)`

// SQLTakenTasks is the condition, on r, of the partial index over the tasks whose bulk retry is open or has succeeded.
const SQLTakenTasks = `(r.status IN ('waiting', 'issued', 'completed') OR r.is_late = 1)`

// SQLRetriedSingly is SQLRetriedInBulk for a command of its own. Only a retry that keeps the task's id, as RQ's does, lets it
// fail again; the others count whatever the agent's clock says.
const SQLRetriedSingly = `EXISTS (SELECT 1 FROM commands c WHERE c.project_no = t.project_no AND c.action = 'retry_task'
AND c.target_id = t.engine || ':' || t.task_id AND c.parent_no IS NULL AND c.status IN ('pending', 'dispatched', 'completed')
AND (c.status <> 'completed' OR ` + sqlNewTaskID + ` <> t.task_id OR c.issued_at >= t.updated_at))`

// SQLRetriedByRule holds when an automation rule has retried the latest failure of the task t, or is at it.
const SQLRetriedByRule = `EXISTS (SELECT 1 ` + SQLRuleRetry + `)`

// SQLRuleRetry finds that run as u. It compares the times as MayBeOneEnd does, in microseconds.
const SQLRuleRetry = `FROM automation_runs u CROSS JOIN automation_commands uc ON uc.run_no = u.run_no
CROSS JOIN commands ur ON ur.command_no = uc.command_no WHERE u.project_no = t.project_no AND u.engine = t.engine
AND u.target = t.task_id AND abs(u.failed_at - t.finished_at) <= iif(t.engine = 'celery', 10000000, 0)
AND ur.status IN ('pending', 'dispatched', 'completed')`

// SQLNewTask is id and state of the task that the retry c made, each empty while it is not known.
const SQLNewTask = `coalesce(CAST(` + sqlNewTaskID + ` AS TEXT), ''), coalesce((SELECT n.state FROM tasks n
WHERE n.project_no = c.project_no AND n.engine = c.retry_engine AND n.task_id = ` + sqlNewTaskID + `), '')`

const (
	// sqlNewTaskID is spelled as in the index commands_new_task.
	sqlNewTaskID = `iif(json_valid(c.result), c.result ->> 'new_task_id', NULL)`

	sqlRetry = `SELECT c.id, c.target_id, c.status, coalesce(c.error, ''), coalesce(` + SQLIssuerName + `, c.issued_by, ''), c.issued_at,
` + SQLNewTask + ` FROM commands c WHERE c.project_no = ?1 AND c.action = 'retry_task'`
	sqlRetriesOf     = sqlRetry + ` AND c.target_id = ?2 ORDER BY c.command_no DESC LIMIT ?3`
	sqlRetryThatMade = sqlRetry + ` AND c.status = 'completed' AND ` + sqlNewTaskID + ` = ?3 AND c.retry_engine = ?2
AND c.target_id <> ?2 || ':' || ?3 LIMIT 1`
)

// retriesOf lists the retries of a task, newest first.
func retriesOf(tx store.Reader, projectNo int64, engine, taskID string, limit int) ([]RetryCommand, error) {
	return store.All(tx, scanRetry, sqlRetriesOf, projectNo, engine+":"+taskID, limit)
}

// LatestRetry finds the newest retry of a task; nil when it has none.
func LatestRetry(tx store.Reader, projectNo int64, engine, taskID string) (*RetryCommand, error) {
	return firstRetry(retriesOf(tx, projectNo, engine, taskID, 1))
}

// RetryThatMade finds the retry of another task that made this one; nil when there is none.
func RetryThatMade(tx store.Reader, projectNo int64, engine, taskID string) (*RetryCommand, error) {
	return firstRetry(store.All(tx, scanRetry, sqlRetryThatMade, projectNo, engine, taskID))
}

func firstRetry(list []RetryCommand, err error) (*RetryCommand, error) {
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return &list[0], nil
}

func scanRetry(row *store.Row) (r RetryCommand, err error) {
	var target string
	err = row.Scan(&r.ID, &target, &r.Status, &r.Error, &r.By, &r.IssuedAt, &r.NewTaskID, &r.NewTaskState)
	_, r.TaskID, _ = strings.Cut(target, ":")
	return r, err
}
