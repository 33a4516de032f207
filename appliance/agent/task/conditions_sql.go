package task

import (
	"encoding/json"

	"github.com/google/uuid"

	"signalbox/store"
)

const (
	SQLGroupNo = `(SELECT failure_group_no FROM failure_groups WHERE id = ?)`
	// The message of an exception is only in its event. octet_length reads no content, so a huge event costs nothing.
	sqlMessage = `(SELECT CASE WHEN octet_length(e.payload) <= 32768 AND json_valid(e.payload)
THEN CAST(e.payload ->> 'exception_message' AS TEXT) END FROM events e WHERE e.task_no = t.task_no AND e.kind = 'task.failed'`
	sqlNewest = ` ORDER BY e.event_no DESC LIMIT 1)`
	// The event that ended the attempt comes first: a copy can word the same failure differently.
	SQLException = `coalesce(t.exception, ''), CASE WHEN t.exception IS NULL THEN '' ELSE coalesce(` +
		sqlMessage + ` AND e.occurred_at / 1000000 = t.finished_at / 1000000` + sqlNewest + `, ` + sqlMessage + sqlNewest + `, '') END`
	// Agents report a run time only with a success.
	SQLRuntime = `coalesce(t.runtime_ms, CASE WHEN t.finished_at >= t.started_at THEN (t.finished_at - t.started_at) / 1000 END)`
)

// A project has a bounded number of groups, and each is asked for the event. Copies of a failure are in none.
const sqlLastFailure = `SELECT ` + SQLException + `, (SELECT g.id FROM events e CROSS JOIN failure_groups g CROSS JOIN failures f
ON f.failure_group_no = g.failure_group_no AND f.occurred_at = e.occurred_at AND f.event_no = e.event_no
WHERE e.task_no = t.task_no AND e.kind = 'task.failed' AND g.project_no = t.project_no ORDER BY e.event_no DESC LIMIT 1)
FROM tasks t WHERE t.task_no = ?`

// LastFailure returns exception and group of a task's last failure.
func LastFailure(tx store.Reader, taskNo int64) (string, uuid.UUID, error) {
	var class, message string
	var group uuid.NullUUID
	err := tx.QueryRow(sqlLastFailure, taskNo).Scan(&class, &message, &group)
	return WithMessage(class, message), group.UUID, err
}

// SQLArguments is the beginning of the JSON of the task t's arguments: positional ones, then keywords. Huge ones are not read.
const SQLArguments = `CASE WHEN coalesce(octet_length(t.args), 0) + coalesce(octet_length(t.kwargs), 0) > 32768 THEN '…'
ELSE substr(concat_ws(' ', nullif(t.args, '[]'), nullif(t.kwargs, '{}')), 1, 1000) END`

const (
	sqlOfBulkRetry = `WITH RECURSIVE member (project_no, engine, task_id) AS (SELECT b.project_no, b.engine, r.task_id FROM commands c
CROSS JOIN bulk_retries b USING (command_no) CROSS JOIN bulk_retry_tasks r USING (bulk_retry_no) WHERE c.id = ?
UNION SELECT project_no, engine, x.new_task_id FROM member CROSS JOIN task_retries x USING (project_no, engine, task_id))
SELECT x.id FROM member CROSS JOIN tasks x USING (project_no, engine, task_id)`
)

// Conditions on the task t.
const (
	SQLLost     = `(` + SQLJudged + ` AND t.lost_reason = 'worker_restarted')`
	SQLOrphaned = `(` + SQLJudged + ` AND t.lost_reason <> 'worker_restarted')`
	// SQLMissing holds when it is lost or orphaned, or about to be judged.
	SQLMissing = `(t.state = 'started' AND t.lost_run IS t.started_at AND coalesce(t.lost_at, t.missing_at) IS NOT NULL)`
	SQLJudged  = `t.lost_at IS NOT NULL AND t.state = 'started' AND t.lost_run IS t.started_at`
	// SQLUnstarted holds when it has left its queue for no known reason, and was never seen starting or has lost its next attempt.
	SQLUnstarted  = `(t.state = 'unknown' AND t.lost_reason = 'in_gap' AND ` + sqlLacksStart + `)`
	sqlLacksStart = `(t.started_at IS NULL OR t.broker_loss IS NOT NULL AND t.lost_run IS t.started_at)`
	// SQLCutOff holds when its worker has gone, and a gap in Celery's events hides whether it had finished.
	SQLCutOff = `(t.state = 'unknown' AND t.lost_reason = 'cut_off_in_gap' AND t.lost_run IS t.started_at)`
)

var sqlMissingAs = map[string]string{Lost: SQLLost, Orphaned: SQLOrphaned, AllLost: `(` + SQLJudged + `)`}

const (
	SQLItsWorker = `w.project_no = t.project_no AND w.engine = t.engine AND w.name = t.worker_name`
	// SQLRunning reads the fields of Running.
	SQLRunning = `iif(` + SQLLost + `, t.lost_at, NULL), iif(` + SQLLost + `, t.lost_reason, ''), ` + SQLOrphaned + `,
CASE WHEN t.state = 'started' THEN EXISTS (SELECT 1 FROM workers w WHERE ` + SQLItsWorker + ` AND w.state = 'offline') ELSE 0 END`
	// A missing task that was never seen running has its worker's setting of acks_late.
	SQLWorkerAck = `(SELECT 2 FROM workers w WHERE ` + SQLItsWorker + ` AND iif(json_valid(w.metadata), w.metadata ->> 'task_acks_late', 0))`
)

// Numbered selects the tasks t with these numbers.
func Numbered(numbers []int64) (q store.Where) {
	list, _ := json.Marshal(numbers) // numbers cannot fail
	q.And("t.task_no IN (SELECT value FROM json_each(?))", string(list))
	return q
}

// SQLSettled holds until the task t runs again.
const SQLSettled = `(t.settled_at IS NOT NULL AND t.state <> 'success' AND ` + SQLActiveAt + ` <= t.settled_at) IS TRUE`

// FailureGroupOf returns the group of a task's last failure, or uuid.Nil.
func FailureGroupOf(tx store.Reader, taskNo int64) (uuid.UUID, error) {
	_, group, err := LastFailure(tx, taskNo)
	return group, err
}

// SQLOverdue holds when the task t was marked as overdue, and there has been no news of it since. Celery may announce the receipt
// of a next attempt before the retry, which leaves the task in that state. A solo pool announces no receipt during a task.
const SQLOverdue = `(t.state IN ('pending', 'received', 'retry') AND t.lost_reason IS 'overdue' AND t.lost_at > t.updated_at)`

// sqlExpired is whether the task t was revoked because it expired; NULL when no event says.
const sqlExpired = `iif(t.state = 'revoked', (SELECT max(iif(json_valid(e.payload), json_type(e.payload, '$.expired') = 'true', NULL))
FROM events e WHERE e.task_no = t.task_no AND e.kind = 'task.revoked'), NULL)`

// SQLIsExpired holds when the task t is known to have been revoked because it expired.
const SQLIsExpired = `coalesce(` + sqlExpired + `, 0)`

// SelectExpired reports whether the task was revoked because it expired; nil when no event says.
func SelectExpired(tx store.Reader, taskNo int64) (expired *bool, err error) {
	return store.Scalar[*bool](tx, `SELECT `+sqlExpired+` FROM tasks t WHERE t.task_no = ?`, taskNo)
}
