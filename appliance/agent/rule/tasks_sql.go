package rule

import (
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/packed"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

// taskNow is what rules read of a task.
type taskNow struct {
	state, queue, worker string
	finishedAt           time.Time
	isStep               bool
	lostRun              time.Time // the start that was lost; zero: it is not missing
	isLost               bool      // or orphaned
}

func selectTask(tx store.Reader, projectNo int64, engine, taskID string) (t taskNow, err error) {
	err = tx.QueryRow(`SELECT state, coalesce(queue, ''), coalesce(worker_name, ''), finished_at, `+retry.SQLIsStep+`,
iif(`+task.SQLMissing+`, started_at, NULL), `+task.SQLMissing+` AND lost_at IS NOT NULL
FROM tasks t WHERE project_no = ? AND engine = ? AND task_id = ?`, projectNo, engine, taskID).
		Scan(&t.state, &t.queue, &t.worker, &t.finishedAt, &t.isStep, &t.lostRun, &t.isLost)
	return t, err
}

const sqlRetryUnanswered = `SELECT EXISTS (SELECT 1 FROM commands c INDEXED BY commands_deadline WHERE ` + command.ActiveCommands + `
AND project_no = ?1 AND action = 'retry_task' AND retry_engine = ?2
AND EXISTS (SELECT 1 FROM deliveries d WHERE d.command_no = c.command_no AND (d.claimed_at <= ?3 OR d.claimed_at > ?6))
AND (payload ->> 'task_id' = ?4 OR ?5 IN ('', payload ->> 'task_name')))`

// retryUnanswered reports whether a retry is still open that an agent took before the run's failure, and so may have led to it.
// One that is dated in the future was taken before the clock was set back.
func retryUnanswered(tx store.Reader, u *Run) (open bool, err error) {
	return store.Scalar[bool](tx, sqlRetryUnanswered, u.ProjectNo, u.Engine, u.CreatedAt, u.Target, u.Subject, tx.Now())
}

const sqlLastStep = `SELECT coalesce(max(run_no), 0), coalesce(step, 0) FROM automation_runs WHERE project_no = ? AND engine = ? AND target = ?
AND action = 'retry' AND acted_at IS NOT NULL`

// lastStep is the latest run that retried a task, and the number of that retry; 0 without one.
func lastStep(tx store.Reader, projectNo int64, engine, taskID string) (runNo int64, n int, err error) {
	err = tx.QueryRow(sqlLastStep, projectNo, engine, taskID).Scan(&runNo, &n)
	return runNo, n, err
}

// A start counts only after an end, because an agent may report one twice. No time of the server is compared with one of an agent.
// Events are kept to the second.
const sqlQueuedAnew = `SELECT coalesce(max(kind = 'task.succeeded'), 0) OR count(*) FILTER (WHERE kind = 'task.started' AND previous <> kind) >
(SELECT count(*) FROM automation_runs u CROSS JOIN commands c ON c.project_no = u.project_no AND c.action = 'retry_task'
AND c.target_id = substr(u.engine || ':' || u.target, 1, 200) WHERE u.run_no = ?1 AND c.issued_at >= u.created_at AND c.dispatched_at IS NOT NULL
AND (c.status <> 'failed' OR iif(json_valid(c.result), c.result ->> 'indeterminate', 0)))
FROM (SELECT kind, lag(kind) OVER (ORDER BY occurred_at, event_no) AS previous FROM (
SELECT kind, occurred_at, event_no FROM events WHERE task_no = ?2 AND occurred_at >= ?3 / 1000000 * 1000000 AND time_replaced = 0
UNION ALL SELECT value ->> 'Kind', (value ->> 'Second') * 1000000, value ->> 'No' FROM json_each(?4))
WHERE kind IN ('task.started', 'task.failed', 'task.succeeded'))`

// queuedAnew reports whether the task of a run has succeeded since, or has run more often than retries account for.
func queuedAnew(tx store.Reader, runNo int64) (anew bool, err error) {
	var taskNo int64
	var failedAt time.Time
	err = tx.QueryRow(`SELECT t.task_no, u.failed_at FROM automation_runs u CROSS JOIN tasks t ON t.project_no = u.project_no
AND t.engine = u.engine AND t.task_id = u.target WHERE u.run_no = ? AND u.failed_at IS NOT NULL`, runNo).Scan(&taskNo, &failedAt)
	if err != nil {
		return false, store.NoRowIsZero(err)
	}
	events, err := packed.Since(tx, taskNo, failedAt)
	if err != nil {
		return false, err
	}
	packed, err := store.JSONText(events)
	if err != nil {
		return false, err
	}
	return store.Scalar[bool](tx, sqlQueuedAnew, runNo, taskNo, failedAt, packed)
}

const sqlStepOfUnanswered = `SELECT coalesce(max(u.step), 0) FROM automation_rules r CROSS JOIN automation_runs u ON u.rule_no = r.rule_no
CROSS JOIN automation_commands uc ON uc.run_no = u.run_no CROSS JOIN commands c ON c.command_no = uc.command_no
WHERE r.project_no = ? AND u.acted_at BETWEEN ? AND ? AND u.action = 'retry' AND u.engine = ? AND u.subject = ? AND c.action = 'retry_task'
AND (c.status IN ('timeout', 'cancelled') OR iif(json_valid(c.result), c.result ->> 'indeterminate', 0)) AND c.dispatched_at IS NOT NULL`

// stepOfUnanswered is the highest number of a retry of such a task, in the hour before the run, that an agent took and never answered,
// or of which it cannot tell whether its broker has it.
func stepOfUnanswered(tx store.Reader, u *Run) (n int, err error) {
	return store.Scalar[int](tx, sqlStepOfUnanswered, u.ProjectNo, u.CreatedAt.Add(-time.Hour), u.CreatedAt, u.Engine, u.Subject)
}

// poolsOf lists the pools that take from the run's queue, the smallest first. What rules have asked for since the time counts as
// there, unless the agent has refused it.
func poolsOf(tx store.Reader, u *Run, since time.Time) ([]pool, error) {
	return store.All(tx, func(row *store.Row) (p pool, err error) {
		err = row.Scan(&p.worker, &p.size)
		return p, err
	}, `SELECT w.name, max(json_array_length(w.report, '$.processes'), (SELECT coalesce(max(u.step), 0) FROM automation_runs u
CROSS JOIN automation_commands uc ON uc.run_no = u.run_no CROSS JOIN commands c ON c.command_no = uc.command_no
WHERE u.project_no = w.project_no AND u.engine = w.engine AND u.target = w.name AND u.action = 'grow_pool' AND c.status <> 'failed'
AND coalesce(c.completed_at, ?4) >= ?4))
FROM workers w WHERE w.project_no = ?1 AND w.engine = ?2 AND w.state = 'online' AND w.report ->> 'pool' = 'prefork'
AND NOT w.report ->> 'autoscales' AND json_array_length(w.report, '$.processes') > 0
AND EXISTS (SELECT 1 FROM json_each(w.queues) WHERE value = ?3) ORDER BY 2, 1`, u.ProjectNo, u.Engine, u.Subject, since)
}

// group is what a dry run reads of a failure group.
type group struct {
	no                  int64
	engine, name, class string
	ignored, catchAll   bool
}

// groupsSince lists the groups that have had a failure since the time, the latest first.
func groupsSince(tx store.Reader, projectNo int64, since time.Time) ([]group, error) {
	return store.All(tx, func(row *store.Row) (g group, err error) {
		err = row.Scan(&g.no, &g.engine, &g.name, &g.class, &g.ignored, &g.catchAll)
		return g, err
	}, `SELECT failure_group_no, engine, task_name, exception_class, state = 'ignored', fingerprint = ? FROM failure_groups
WHERE project_no = ? AND last_seen_at >= ? ORDER BY last_seen_at DESC`, failure.CatchAll, projectNo, since)
}

// sampleOf is the newest failure of a group.
func sampleOf(tx store.Reader, g group) (f failed, err error) {
	f.engine, f.name, f.class = g.engine, g.name, g.class
	err = tx.QueryRow(`SELECT sample_exception, coalesce(sample_traceback, '') FROM failure_groups WHERE failure_group_no = ?`, g.no).
		Scan(&f.text, &f.traceback)
	return f, err
}

const sqlFailuresOf = `SELECT f.occurred_at, e.engine, e.task_id, coalesce(t.name, ''), coalesce(t.queue, ''), coalesce(t.worker_name, ''),
coalesce(iif(?4 AND json_valid(e.payload), CAST(e.payload ->> 'exception' AS TEXT), NULL), ''),
coalesce(iif(?4 AND json_valid(e.payload), CAST(e.payload ->> 'exception_message' AS TEXT), NULL), ''),
coalesce(iif(?4 AND json_valid(e.payload), CAST(e.payload ->> 'traceback' AS TEXT), NULL), ''), ` + retry.SQLIsStep + `
FROM failures f CROSS JOIN events e ON e.event_no = f.event_no LEFT JOIN tasks t ON t.task_no = e.task_no
WHERE f.failure_group_no = ?1 AND f.occurred_at >= ?2 ORDER BY f.occurred_at DESC LIMIT ?3`

// failuresOf lists the latest failures of a group. Their texts are read only on request, because that parses each event.
func failuresOf(tx store.Reader, groupNo int64, since time.Time, limit int, texts bool) ([]failed, error) {
	return store.All(tx, func(row *store.Row) (f failed, err error) {
		var exception, message string
		err = row.Scan(&f.at, &f.engine, &f.taskID, &f.name, &f.queue, &f.worker, &exception, &message, &f.traceback, &f.isStep)
		f.text = task.ExceptionText(exception, message, f.traceback)
		return f, err
	}, sqlFailuresOf, groupNo, since, limit, texts)
}
