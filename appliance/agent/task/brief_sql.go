package task

import (
	"database/sql"

	"github.com/google/uuid"

	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

const (
	sqlGroupNo = `(SELECT failure_group_no FROM failure_groups WHERE id = ?)`

	// The message of an exception is only in its event. octet_length reads no content, so a huge event costs nothing.
	sqlMessage = `(SELECT CASE WHEN octet_length(e.payload) <= 32768 AND json_valid(e.payload)
THEN CAST(e.payload ->> 'exception_message' AS TEXT) END FROM events e WHERE e.task_no = t.task_no AND e.kind = 'task.failed'`
	sqlNewest = ` ORDER BY e.event_no DESC LIMIT 1)`
	// The event that ended the attempt comes first: a copy can word the same failure differently.
	sqlException = `coalesce(t.exception, ''), CASE WHEN t.exception IS NULL THEN '' ELSE coalesce(` +
		sqlMessage + ` AND e.occurred_at / 1000000 = t.finished_at / 1000000` + sqlNewest + `, ` + sqlMessage + sqlNewest + `, '') END`

	// Agents report a run time only with a success.
	sqlRuntime = `coalesce(t.runtime_ms, CASE WHEN t.finished_at >= t.started_at THEN (t.finished_at - t.started_at) / 1000 END)`

	sqlBrief = `SELECT t.id, t.engine, t.task_id, t.name, coalesce(t.queue, ''), t.state, coalesce(t.worker_name, ''), ` + sqlException + `,
` + sqlRuntime + `, t.received_at, t.started_at, t.created_at, ` + SQLActiveAt + `,
` + SQLArguments + `, ` + sqlRunning + `, ` + SQLIsExpired + `, ` + sqlSettled + ` FROM tasks t`
)

func scanBrief(row *store.Row) (b Brief, err error) {
	var class, message string
	var received, started sql.NullInt64
	err = row.Scan(&b.ID, &b.Engine, &b.TaskID, &b.Name, &b.Queue, &b.State, &b.Worker, &class, &message, &b.RuntimeMS, &received, &started,
		&b.CreatedAt, &b.ActiveAt, &b.Arguments, &b.LostAt, &b.LostReason, &b.Orphaned, &b.WorkerOffline, &b.Expired, &b.Settled)
	b.Exception, b.Arguments = truncate.Runes(Headline(WithMessage(class, message)), briefChars), truncate.Excerpt(b.Arguments, briefChars)
	b.ReceivedAt, b.StartedAt = optionalTime(received), optionalTime(started)
	return b, err
}

// A project has a bounded number of groups, and each is asked for the event. Copies of a failure are in none.
const sqlLastFailure = `SELECT ` + sqlException + `, (SELECT g.id FROM events e CROSS JOIN failure_groups g CROSS JOIN failures f
ON f.failure_group_no = g.failure_group_no AND f.occurred_at = e.occurred_at AND f.event_no = e.event_no
WHERE e.task_no = t.task_no AND e.kind = 'task.failed' AND g.project_no = t.project_no ORDER BY e.event_no DESC LIMIT 1)
FROM tasks t WHERE t.task_no = ?`

// lastFailure returns exception and group of a task's last failure.
func lastFailure(tx store.Reader, taskNo int64) (string, uuid.UUID, error) {
	var class, message string
	var group uuid.NullUUID
	err := tx.QueryRow(sqlLastFailure, taskNo).Scan(&class, &message, &group)
	return WithMessage(class, message), group.UUID, err
}

// SQLArguments is the beginning of the JSON of the task t's arguments: positional ones, then keywords. Huge ones are not read.
const SQLArguments = `CASE WHEN coalesce(octet_length(t.args), 0) + coalesce(octet_length(t.kwargs), 0) > 32768 THEN '…'
ELSE substr(concat_ws(' ', nullif(t.args, '[]'), nullif(t.kwargs, '{}')), 1, 1000) END`

func taskNames(tx store.Reader, projectNo int64, limit int) ([]string, error) {
	return store.Column[string](tx, `SELECT name FROM (SELECT name FROM tasks WHERE project_no = ?1 ORDER BY id DESC LIMIT ?2)
UNION SELECT task_name FROM failure_groups WHERE project_no = ?1 AND task_name NOT IN ('', '*') ORDER BY 1 LIMIT ?3`,
		projectNo, namesAmong, limit)
}
