package task

import (
	"signalbox/appliance/kit/redact"
	"signalbox/store"
)

const (
	// A retry has no expiry of its own, so it inherits that of the tasks before it.
	sqlExpiresAt = `iif(t.engine = 'celery', (WITH RECURSIVE earlier (task_id) AS (SELECT t.task_id UNION SELECT x.task_id FROM earlier
CROSS JOIN task_retries x INDEXED BY task_retries_by_new_task ON x.project_no = t.project_no AND x.engine = t.engine AND x.new_task_id = earlier.task_id)
SELECT max(o.expires_at) FROM earlier CROSS JOIN tasks o ON o.project_no = t.project_no AND o.engine = t.engine AND o.task_id = earlier.task_id), NULL)`

	// A task gets copies of the outermost list and dict, so only what is nested in them can change. Without a key, the value is
	// the text from Celery's events.
	sqlIsNested = `type IN ('array', 'object') OR key IS NULL AND replace(substr(value, 2), '` + redact.MaskPrefix + `', '') GLOB '*[[{]*'`

	sqlHasNestedArguments = `(EXISTS (SELECT 1 FROM json_each(iif(json_valid(t.args, 2), t.args, NULL)) WHERE ` + sqlIsNested + `)
OR EXISTS (SELECT 1 FROM json_each(iif(json_valid(t.kwargs, 2), t.kwargs, NULL)) WHERE ` + sqlIsNested + `))`

	// KeepArgumentsRecipe covers only failures, and only those after the worker was started with it.
	sqlArgumentsKept = `(t.state = 'failure' AND EXISTS (SELECT 1 FROM workers k WHERE k.project_no = t.project_no AND k.engine = t.engine
AND k.name = t.worker_name AND k.report ->> 'keeps_arguments_since' <= t.finished_at))`

	sqlArgumentsAtRisk = `(t.engine = 'celery' AND t.state IN ('failure', 'success') AND NOT ` + sqlArgumentsKept + ` AND ` + sqlHasNestedArguments + `)`
)

// SQLRetryTerms selects the fields of the RetryTerms of the task t, in their order.
const SQLRetryTerms = sqlExpiresAt + `, ` + sqlArgumentsAtRisk + `, ` + sqlOtherQueue

// Terms reads the task's RetryTerms. They are zero for a task that is not stored.
func (t RetryTarget) Terms(tx store.Reader) (terms RetryTerms, err error) {
	err = tx.QueryRow(`SELECT `+SQLRetryTerms+` FROM tasks t WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?`,
		t.ProjectNo, t.Engine, t.TaskID).Scan(&terms.ExpiresAt, &terms.ArgumentsAtRisk, &terms.OtherQueue)
	return terms, store.NoRowIsZero(err)
}

// ExpiryWasUnheard reports whether the task may have an expiry that is not stored: others of its name have one, and only an agent
// has reported its receipt, as during a gap in Celery's events. A retry has no expiry of its own.
func (t RetryTarget) ExpiryWasUnheard(tx store.Reader) (bool, error) {
	var othersExpire bool
	err := tx.QueryRow(`SELECT t.expires_at IS NULL
AND EXISTS (SELECT 1 FROM tasks o INDEXED BY tasks_expiring WHERE o.project_no = t.project_no AND o.name = t.name AND o.expires_at IS NOT NULL)
AND NOT EXISTS (SELECT 1 FROM task_retries x WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.new_task_id = t.task_id)
FROM tasks t WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?`, t.ProjectNo, t.Engine, t.TaskID).Scan(&othersExpire)
	if err != nil || !othersExpire {
		return false, store.NoRowIsZero(err)
	}
	head, err := findTask(tx, t.ProjectNo, t.Engine, t.TaskID)
	if err != nil {
		return false, err
	}
	heard := historyOf(t.Engine, &head).last(func(s *step) bool { return s.kind == stepReceived && s.reportOf(streamReporter) != nil })
	return heard == nil, nil
}
