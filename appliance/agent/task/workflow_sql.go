package task

import (
	"encoding/json"

	"signalbox/appliance/kit/redact"
	"signalbox/store"
)

const (
	// The mark is the second line of the traceback. The first can be long, if it is the message of a cause without frames.
	sqlAfterFirstLine = `substr(t.traceback, instr(t.traceback, char(10)) + 1, 40)`
	sqlIsInWorkflow   = `(t.parent_task_id IS NOT NULL OR instr(` + sqlAfterFirstLine + `, '` + workflowMark + `') > 0) IS TRUE`
	sqlIsLastStep     = `(instr(` + sqlAfterFirstLine + `, '` + lastStepMark + `') > 0) IS TRUE`
	// An agent masks a whole traceback if it finds an address or a secret in it, and cuts a long one.
	sqlMayHaveLostMark = `(instr(` + sqlAfterFirstLine + `, '` + redact.MaskPrefix + `') = 1 AND instr(t.traceback, char(10)) = 0
OR instr(` + sqlAfterFirstLine + `, '[... traceback truncated') = 1) IS TRUE`

	// sqlHasSent is for a task that no other has sent, since what a later step sends has another root.
	sqlHasSent = `EXISTS (SELECT 1 FROM tasks s WHERE s.project_no = t.project_no AND s.root_task_id = t.task_id)`

	sqlRetryOfWhich = `(SELECT x.task_id FROM task_retries x INDEXED BY task_retries_by_new_task WHERE x.project_no = t.project_no
AND x.engine = t.engine AND x.new_task_id = t.task_id AND x.task_id <> t.task_id AND ` + SQLNamedRetry + ` LIMIT 1)`
)

// SQLIsStep holds when the Celery task t itself shows a sign of a workflow: its worker has marked it as a step, another task sent it, or
// it has sent one and its worker has not cleared it. It errs on the side of a step, because rules use it to leave tasks alone, and so
// also holds when the mark may have been lost.
const SQLIsStep = `(t.engine IS 'celery' AND (` + sqlIsInWorkflow + ` OR ` + sqlMayHaveLostMark + `
OR NOT (` + sqlIsLastStep + `) AND ` + sqlHasSent + `))`

// workflowFacts is what a Celery task itself shows of its Role.
type workflowFacts struct {
	taskID, name    string
	id              []byte // nil: the task is not stored
	isInWorkflow    bool
	isLastStep      bool
	mayHaveLostMark bool
	hasSent         bool
	hasSucceeded    bool
	retryOf         string
}

const sqlWorkflowFacts = `SELECT named.value, coalesce(t.name, ''), t.id, ` + sqlIsInWorkflow + `, ` + sqlIsLastStep + `,
` + sqlMayHaveLostMark + `, ` + sqlHasSent + `, t.state IS 'success', coalesce(` + sqlRetryOfWhich + `, '')
FROM json_each(?2) named LEFT JOIN tasks t ON t.project_no = ?1 AND t.engine = 'celery' AND t.task_id = named.value`

// selectWorkflowFacts returns one for each id, in their order.
func selectWorkflowFacts(tx store.Reader, projectNo int64, taskIDs []string) ([]workflowFacts, error) {
	if len(taskIDs) == 0 {
		return nil, nil
	}
	ids, _ := json.Marshal(taskIDs) // strings cannot fail
	return store.All(tx, func(row *store.Row) (t workflowFacts, err error) {
		err = row.Scan(&t.taskID, &t.name, &t.id, &t.isInWorkflow, &t.isLastStep, &t.mayHaveLostMark, &t.hasSent, &t.hasSucceeded, &t.retryOf)
		return t, err
	}, sqlWorkflowFacts, projectNo, string(ids))
}

const (
	// On each side of a task, so many tasks are searched for runs of its name.
	maxSearchedForRuns = 2000

	sqlNearFrom = `SELECT * FROM (SELECT project_no, engine, task_id, name, state, parent_task_id FROM tasks WHERE project_no = ?1 AND `

	// Tasks have no index by parent, so what a later step has sent is found only among these. Retries run alone and so prove nothing.
	sqlRunsAround = `WITH near AS MATERIALIZED (` + sqlNearFrom + `id < ?3 ORDER BY id DESC LIMIT ?4)
UNION ALL ` + sqlNearFrom + `id > ?3 ORDER BY id LIMIT ?4))
SELECT EXISTS (SELECT 1 FROM near t WHERE t.name = ?2 AND t.state = 'success' AND t.engine = 'celery'
AND CASE WHEN iif(t.parent_task_id IS NULL, ` + sqlHasSent + `, t.task_id IN (SELECT parent_task_id FROM near))
THEN ` + sqlRetryOfWhich + ` IS NULL END)`

	sqlRetryHasSent = `WITH RECURSIVE line (task_id) AS (SELECT ?2 UNION SELECT x.new_task_id FROM line
CROSS JOIN task_retries x ON x.project_no = ?1 AND x.engine = 'celery' AND x.task_id = line.task_id WHERE +x.new_task_id IS NOT NULL LIMIT 200)
SELECT EXISTS (SELECT 1 FROM line CROSS JOIN tasks t ON t.project_no = ?1 AND t.engine = 'celery' AND t.task_id = line.task_id
WHERE t.task_id <> ?2 AND t.state = 'success' AND ` + sqlHasSent + `)`
)

// hasSenderAround reports whether a successful run of a name arrived around a task and has sent a further task.
// Unlike the project's latest tasks, these stay the same while the failure grows old.
func hasSenderAround(tx store.Reader, projectNo int64, name string, id []byte) (found bool, err error) {
	err = tx.QueryRow(sqlRunsAround, projectNo, name, id, maxSearchedForRuns).Scan(&found)
	return found, err
}

// retryHasSent reports whether a retry of the task, or a later one, has succeeded and sent another task.
func retryHasSent(tx store.Reader, projectNo int64, taskID string) (hasSent bool, err error) {
	err = tx.QueryRow(sqlRetryHasSent, projectNo, taskID).Scan(&hasSent)
	return hasSent, err
}

// sqlExpired is whether the task t was revoked because it expired; NULL when no event says.
const sqlExpired = `iif(t.state = 'revoked', (SELECT max(iif(json_valid(e.payload), json_type(e.payload, '$.expired') = 'true', NULL))
FROM events e WHERE e.task_no = t.task_no AND e.kind = 'task.revoked'), NULL)`

// SQLIsExpired holds when the task t is known to have been revoked because it expired.
const SQLIsExpired = `coalesce(` + sqlExpired + `, 0)`

// stepAndExpiry reads SQLIsStep and sqlExpired of a task.
func stepAndExpiry(tx store.Reader, taskNo int64) (isStep bool, expired *bool, err error) {
	err = tx.QueryRow(`SELECT `+SQLIsStep+`, `+sqlExpired+` FROM tasks t WHERE t.task_no = ?`, taskNo).Scan(&isStep, &expired)
	return isStep, expired, err
}
