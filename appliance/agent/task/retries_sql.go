package task

import (
	"strings"

	"signalbox/store"
)

// SQLIssuerName is the name of the person or key that issued the command c; NULL for anybody else.
const SQLIssuerName = `coalesce((SELECT name FROM people WHERE id = unhex(c.issued_by, '-')),
(SELECT name FROM api_keys WHERE id = unhex(c.issued_by, '-')))`

// SQLRuleName is the name of the automation rule that issued the command c; NULL for none.
const SQLRuleName = `(SELECT u.rule_name FROM automation_commands uc CROSS JOIN automation_runs u ON u.run_no = uc.run_no
WHERE uc.command_no = c.command_no)`

// SQLRetriesOfTask selects the commands c that retry the task t. The indexed target is cut at 200 characters, so the payload decides.
const SQLRetriesOfTask = `c.project_no = t.project_no AND c.action = 'retry_task'
AND c.target_id = substr(t.engine || ':' || t.task_id, 1, 200) AND c.payload ->> 'task_id' = t.task_id`

// SQLOfThisFailure holds when the retry c is about the failure that the task t has now. A retry that gets a new id, as Celery's
// always does, leaves nothing that could fail again under the old one: later reports are other workers' copies, whatever their
// times. A job that keeps its id, as RQ's does, has failed again when its finished_at has changed.
const SQLOfThisFailure = `(t.engine = 'celery' OR ` + sqlNewTaskID + ` <> t.task_id OR c.task_finished_at IS t.finished_at)`

// SQLRetriedBy selects the commands c that are retrying the task t, or that its agent has confirmed for its present failure.
const SQLRetriedBy = SQLRetriesOfTask + ` AND (c.status IN ('pending', 'dispatched')
OR (c.status = 'completed' OR c.succeeded_late) AND ` + SQLOfThisFailure + `)`

// SQLReserved holds when the task t waits for its turn in a bulk retry, or has a retry that was held after a restore and that
// nobody has chosen to run. Such a retry may have run in the time that the database has lost, so skipping it does not free the task.
const SQLReserved = `(EXISTS (SELECT 1 FROM bulk_retry_tasks r CROSS JOIN bulk_retries b ON b.bulk_retry_no = r.bulk_retry_no
CROSS JOIN commands p ON p.command_no = b.command_no WHERE r.task_id = t.task_id AND r.status IN ('waiting', 'cancelled')
AND b.project_no = t.project_no AND b.engine = t.engine
AND (r.status = 'waiting' OR p.on_hold AND (t.engine = 'celery' OR r.finished_at IS t.finished_at)))
OR EXISTS (SELECT 1 FROM commands c WHERE ` + SQLRetriesOfTask + ` AND c.on_hold AND c.status = 'cancelled' AND ` + SQLOfThisFailure + `)
OR EXISTS (SELECT 1 FROM automation_runs u WHERE u.project_no = t.project_no AND u.engine = t.engine AND u.target = t.task_id
AND u.on_hold AND u.action = 'retry' AND (t.engine = 'celery' OR u.failed_at IS t.finished_at)))`

// SQLRetried holds when the task t has been retried or is about to be, by anybody.
const SQLRetried = `(` + SQLReserved + ` OR EXISTS (SELECT 1 FROM commands c WHERE ` + SQLRetriedBy + `))`

// SQLRetriedByBulkOrRule is SQLRetried without the retries that somebody asked for one by one.
const SQLRetriedByBulkOrRule = `(` + SQLReserved + ` OR EXISTS (SELECT 1 FROM commands c WHERE ` + SQLRetriedBy + `
AND (c.parent_no IS NOT NULL OR EXISTS (SELECT 1 FROM automation_commands uc WHERE uc.command_no = c.command_no))))`

// SQLRetryUnconfirmed holds when an agent took a retry of the task t and never said whether it has carried it out.
const SQLRetryUnconfirmed = `EXISTS (SELECT 1 FROM commands c WHERE ` + SQLRetriesOfTask + ` AND c.dispatched_at IS NOT NULL
AND (c.status IN ('timeout', 'cancelled') OR iif(json_valid(c.result), c.result ->> 'indeterminate', 0)) AND ` + SQLOfThisFailure + `)`

// SQLNewTask is id and state of the task that the retry c made, each empty while it is not known.
const SQLNewTask = `coalesce(CAST(` + sqlNewTaskID + ` AS TEXT), ''), coalesce((SELECT n.state FROM tasks n
WHERE n.project_no = c.project_no AND n.engine = c.retry_engine AND n.task_id = ` + sqlNewTaskID + `), '')`

const (
	// sqlNewTaskID is spelled as in the index commands_new_task.
	sqlNewTaskID = `iif(json_valid(c.result), c.result ->> 'new_task_id', NULL)`

	sqlRetry = `SELECT c.id, c.target_id, c.status, coalesce(c.error, ''), coalesce(` + SQLIssuerName + `, c.issued_by, ''), c.issued_at,
` + SQLNewTask + `, coalesce(` + SQLRuleName + `, ''), EXISTS (SELECT 1 FROM tasks t WHERE t.project_no = c.project_no
AND t.engine = c.retry_engine AND t.task_id = c.payload ->> 'task_id' AND ` + SQLIsStep + `)
FROM commands c WHERE c.project_no = ?1 AND c.action = 'retry_task'`
	sqlRetriesOf     = sqlRetry + ` AND c.target_id = substr(?2, 1, 200) ORDER BY c.command_no DESC LIMIT ?3`
	sqlRetryThatMade = sqlRetry + ` AND c.status = 'completed' AND ` + sqlNewTaskID + ` = ?3 AND c.retry_engine = ?2
AND c.payload ->> 'task_id' IS NOT ?3 LIMIT 1`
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
	err = row.Scan(&r.ID, &target, &r.Status, &r.Error, &r.By, &r.IssuedAt, &r.NewTaskID, &r.NewTaskState, &r.Rule, &r.OfStep)
	_, r.TaskID, _ = strings.Cut(target, ":")
	return r, err
}
