package retry

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// SQLIssuerName is the name of the person or key that issued the command c; NULL for anybody else.
const SQLIssuerName = `coalesce((SELECT name FROM people WHERE id = unhex(c.issued_by, '-')),
(SELECT name FROM api_keys WHERE id = unhex(c.issued_by, '-')))`

// SQLRuleName is the name of the automation rule that issued the command c; NULL for none.
const SQLRuleName = `(SELECT u.rule_name FROM automation_commands uc CROSS JOIN automation_runs u ON u.run_no = uc.run_no
WHERE uc.command_no = c.command_no)`

// SQLNewTask is id and state of the task that the row x of task_retries made, each empty while it is not known.
const SQLNewTask = `coalesce(x.new_task_id, ''), coalesce(iif(x.is_exact, x.end_state, (SELECT n.state FROM tasks n
WHERE n.project_no = x.project_no AND n.engine = x.engine AND n.task_id = x.new_task_id)), '')`

const (
	// A bulk_retry command can complete without having retried each of its tasks.
	sqlRetryCommandStatus = `iif(c.status = 'completed' AND x.state = 'none', 'failed', c.status)`

	sqlRetry = `SELECT c.id, x.task_id, ` + sqlRetryCommandStatus + `, coalesce(c.error, ''), coalesce(` + SQLIssuerName + `, c.issued_by, ''),
c.issued_at, ` + SQLNewTask + `, coalesce(` + SQLRuleName + `, ''), x.is_exact,
NOT x.is_exact AND (SELECT ` + SQLIsStep + ` FROM (SELECT x.project_no, x.engine, x.task_id) t),
x.state = 'unconfirmed', EXISTS (SELECT 1 FROM tasks t WHERE ` + SQLRetryOfTask + ` AND t.received_at > x.task_received_at) FROM task_retries x `
	sqlWithCommand   = ` CROSS JOIN commands c ON c.command_no = x.command_no WHERE x.project_no = ?1 AND x.engine = ?2 AND ` + SQLNamedRetry
	sqlRetriesOf     = sqlRetry + sqlWithCommand + ` AND x.task_id = ?3 ORDER BY x.command_no DESC LIMIT ?4`
	sqlRetryThatMade = sqlRetry + `INDEXED BY task_retries_by_new_task` + sqlWithCommand + ` AND x.new_task_id = ?3 AND x.task_id <> ?3 LIMIT 1`
)

// Of lists the retries of a task, newest first.
func Of(tx store.Reader, projectNo int64, engine, taskID string, limit int) ([]Command, error) {
	retries, err := store.All(tx, scanRetry, sqlRetriesOf, projectNo, engine, taskID, limit)
	for i := 0; err == nil && i < len(retries); i++ {
		if r := &retries[i]; r.Unconfirmed {
			r.SucceededAs, err = Target{projectNo, engine, taskID}.succeededAs(tx, r.IssuedAt)
		}
	}
	return retries, err
}

// Latest finds the newest retry of a task; nil when it has none.
func Latest(tx store.Reader, projectNo int64, engine, taskID string) (*Command, error) {
	return firstRetry(Of(tx, projectNo, engine, taskID, 1))
}

// ThatMade finds the retry of another task that made this one; nil when there is none.
func ThatMade(tx store.Reader, projectNo int64, engine, taskID string) (*Command, error) {
	return firstRetry(store.All(tx, scanRetry, sqlRetryThatMade, projectNo, engine, taskID))
}

// retryGaveArguments reports whether a retry command carried arguments, instead of leaving it to the agent to find them.
func retryGaveArguments(tx store.Reader, commandID uuid.UUID) (given bool, err error) {
	return store.Scalar[bool](tx, `SELECT payload ->> '$.override_args' IS NOT NULL FROM commands WHERE id = ?`, commandID)
}

func firstRetry(list []Command, err error) (*Command, error) {
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return &list[0], nil
}

func scanRetry(row *store.Row) (r Command, err error) {
	err = row.Scan(&r.ID, &r.TaskID, &r.Status, &r.Error, &r.By, &r.IssuedAt, &r.NewTaskID, &r.NewTaskState, &r.Rule, &r.Exact, &r.OfStep,
		&r.Unconfirmed, &r.idWasReused)
	return r, err
}
