package task

import "signalbox/store"

// SQLIsStep holds when the Celery task t is known to belong to a workflow: another task sent it, or it has sent one. Agents do not
// report whether that was by a chain, a chord or a plain call.
const SQLIsStep = `(t.engine IS 'celery' AND (t.parent_task_id IS NOT NULL
OR EXISTS (SELECT 1 FROM tasks s WHERE s.project_no = t.project_no AND s.root_task_id = t.task_id)))`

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
