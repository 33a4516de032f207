package command

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

const commandColumns = `c.command_no, c.id, c.project_no, p.id, coalesce(c.agent_no, 0), a.id, c.issued_by,
	` + retry.SQLIssuerName + `, c.action,
	c.target_type, c.target_id, c.payload, c.sealed, coalesce(c.retry_engine, ''), c.idempotency_key, c.status, c.result, c.error,
	c.issued_at, c.dispatched_at, c.acked_at, c.completed_at, c.timeout_at, c.source_ip, coalesce(c.parent_no, 0),
	coalesce(c.timeout_seconds, 0), c.on_hold, c.skipped, ` + retry.SQLRuleName + `, ` + sqlOfLostTask + `, ` + sqlStateOfCancelledTask + `,
	` + sqlRetryNote + `, c.withdrew_retry, ` + sqlCancelledTaskStarted + `, a.is_stream IS 1`

const sqlOfLostTask = `iif(c.action = 'retry_task', EXISTS (SELECT 1 FROM tasks t WHERE t.project_no = c.project_no AND t.engine = c.retry_engine
	AND t.task_id = substr(c.target_id, length(c.retry_engine) + 2) AND ` + task.SQLMissing + `), 0)`

// retriesLostTask reads Command.OfLostTask.
func retriesLostTask(tx store.Reader, commandNo int64) (lost bool, err error) {
	return store.Scalar[bool](tx, `SELECT `+sqlOfLostTask+` FROM commands c WHERE c.command_no = ?`, commandNo)
}

const fromCommands = ` FROM commands c JOIN projects p ON p.project_no = c.project_no
	LEFT JOIN agents a ON a.agent_no = c.agent_no`

// handedCommands are the open commands whose deadline the sweep keeps: the parents of bulk retries have no agent, and their
// deadline is that of the whole.
const handedCommands = ActiveCommands + ` AND agent_no IS NOT NULL`

// latestDeadline is a command's own timeout after now (?2) or, when it has none, ?1.
const latestDeadline = `coalesce(?2 + timeout_seconds * 1000000, ?1)`

// tooFarAhead are the commands whose deadline was set by a clock that was ahead.
const tooFarAhead = handedCommands + ` AND timeout_at > ?1 AND timeout_at > ` + latestDeadline

// OpenCommands is the condition of the partial indexes over open commands.
const OpenCommands = `status IN ('pending', 'dispatched')`

// ActiveCommands are the open commands that are not held after a restore.
const ActiveCommands = OpenCommands + ` AND NOT on_hold`

// Lists of actions, for IN.
var (
	redeliverable = sqlList(action.Where(action.Redeliverable))
	safeToRepeat  = sqlList(action.Where(action.SafeToRepeat))
)

// sqlMayGetAgain holds if a session may get a dispatched command once more: for a run, no delivery went elsewhere or before the
// redispatch window. Its parameters are the session and the start of that window. Processes without a nonce share the empty session.
var sqlMayGetAgain = `(action IN ` + safeToRepeat + ` OR action IN ` + redeliverable + ` AND NOT EXISTS (SELECT 1 FROM deliveries d
	WHERE d.command_no = commands.command_no AND (d.session_id IS NOT nullif(?, '') OR d.claimed_at < ?)))`

func mayGetAgain(tx store.Reader, commandNo int64, session string, windowStart time.Time) (may bool, err error) {
	return store.Scalar[bool](tx, `SELECT `+sqlMayGetAgain+` FROM commands WHERE command_no = ?`, session, windowStart, commandNo)
}

// sqlList quotes names of our own, which hold no quotes.
func sqlList(names []string) string { return "('" + strings.Join(names, "', '") + "')" }

// scanCommand reads commandColumns, and the columns after them into more.
func scanCommand(row *store.Row, more ...any) (c Command, err error) {
	var raw struct {
		dispatched, acked, completed time.Time
		timeoutSeconds               int64
		skipped                      []byte
	}
	err = row.Scan(append([]any{&c.No, &c.ID, &c.ProjectNo, &c.ProjectID, &c.AgentNo, &c.AgentID, &c.IssuedBy, &c.IssuedByName, &c.Action,
		&c.TargetType, &c.TargetID, &c.Payload, &c.Sealed, &c.RetryEngine, &c.IdempotencyKey, &c.Status, &c.Result, &c.Error,
		&c.IssuedAt, &raw.dispatched, &raw.acked, &raw.completed, &c.TimeoutAt, &c.SourceIP, &c.ParentNo, &raw.timeoutSeconds,
		&c.OnHold, &raw.skipped, &c.RuleName, &c.OfLostTask, &c.TaskState, &c.RetryNote, &c.WithdrewRetry, &c.TaskStarted,
		&c.ByServer}, more...)...)
	if len(raw.skipped) > 0 {
		_ = json.Unmarshal(raw.skipped, &c.Skipped) // only a report: task_retries decides what is sent
	}
	c.Timeout = time.Duration(raw.timeoutSeconds) * time.Second
	c.DispatchedAt, c.AckedAt, c.CompletedAt = store.TimeOrNil(raw.dispatched), store.TimeOrNil(raw.acked), store.TimeOrNil(raw.completed)
	return c, err
}

func queryCommand(tx store.Reader, where string, args ...any) (Command, error) {
	return scanCommand(tx.QueryRow(`SELECT `+commandColumns+fromCommands+` WHERE `+where, args...))
}

// ByNo finds a command by its number.
func ByNo(tx store.Reader, no int64) (Command, error) {
	return queryCommand(tx, `c.command_no = ?`, no)
}

// ByID finds a command of the project.
func ByID(tx store.Reader, projectNo int64, id uuid.UUID) (Command, error) {
	return queryCommand(tx, `c.id = ? AND c.project_no = ?`, id, projectNo)
}

// commandOfAgent finds a command only under its own agent and project: a foreign id is NotFound.
func commandOfAgent(tx store.Reader, projectNo, agentNo int64, id uuid.UUID) (Command, error) {
	return queryCommand(tx, `c.id = ? AND c.project_no = ? AND c.agent_no = ?`, id, projectNo, agentNo)
}

// ByKey finds a command by its idempotency key.
func ByKey(tx store.Reader, projectNo int64, idempotencyKey string) (Command, error) {
	return queryCommand(tx, `c.project_no = ? AND c.idempotency_key = ?`, projectNo, idempotencyKey)
}

// commandsWithPrefix returns ids of the project's commands in [from, to]. The plus keeps the query on the index of ids:
// a prefix leaves few of them, a project has many.
func commandsWithPrefix(tx store.Reader, projectNo int64, from, to uuid.UUID, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM commands WHERE id BETWEEN ? AND ? AND +project_no = ? ORDER BY id LIMIT ?`,
		from, to, projectNo, limit)
}

// countCommands counts the open commands.
func countCommands(tx store.Reader) (n Counts, err error) {
	err = tx.QueryRow(`SELECT count(*) FILTER (WHERE status = 'pending'), count(*) FILTER (WHERE status = 'dispatched'),
		min(dispatched_at) FILTER (WHERE status = 'dispatched' AND acked_at IS NULL AND NOT on_hold)
		FROM commands WHERE `+OpenCommands).Scan(&n.Pending, &n.Dispatched, &n.OldestUnacked)
	return n, err
}

var (
	// SQLite cannot read JSON that is nested very deeply, and such a payload must not stop all deliveries.
	sqlAdapter = `coalesce(iif(json_valid(payload), payload ->> iif(action IN ` + sqlList(schedulerActions) + `, 'scheduler', 'engine'), NULL), '')`
	sqlNeed    = `action || ' ' || ` + sqlAdapter
	sqlServed  = ` AND iif(retry_engine IS NOT NULL, retry_engine IN (SELECT value FROM json_each(?, '$.retries')) AND NOT ` + sqlAwaitsProbe + `,
		` + sqlAdapter + ` NOT IN (SELECT value FROM json_each(?, '$.leaves'))
		AND (? OR ` + sqlNeed + ` IN (SELECT value FROM json_each(?, '$.serves'))))
		ORDER BY issued_at, command_no LIMIT ?`
)

// selectDeliverable lists what a session may try to claim: the children of bulk retries, then the others, each in the
// order of issue. Rows past their deadline are the sweep's. A redispatch takes those that were last sent in [sentAfter, sentUpTo].
func selectDeliverable(tx store.Reader, p agent.Peer, r ClaimRequest, sentAfter, sentUpTo time.Time) ([]int64, error) {
	session := string(JSON(map[string]any{"retries": r.RetryEngines, "serves": r.Serves, "leaves": r.leaves}))
	children, err := store.Column[int64](tx, `SELECT command_no FROM commands WHERE agent_no = ? AND parent_no IS NOT NULL
AND status = 'pending' AND NOT on_hold AND timeout_at >= ?`+sqlServed, p.AgentNo, tx.Now(), session, session, r.Serves == nil, session, r.Limit)
	if err != nil || len(children) == r.Limit {
		return children, err
	}
	others, err := store.Column[int64](tx, `SELECT command_no FROM commands WHERE agent_no = ? AND `+ActiveCommands+`
AND parent_no IS NULL AND timeout_at >= ?
AND (status = 'pending' OR (? AND dispatched_at BETWEEN ? AND ? AND `+sqlMayGetAgain+`))`+sqlServed,
		p.AgentNo, tx.Now(), r.Redispatch, sentAfter, sentUpTo, p.Session, sentAfter,
		session, session, r.Serves == nil, session, r.Limit-len(children))
	return append(children, others...), err
}

// pendingBeside reports whether another command waits for the agent.
func pendingBeside(tx store.Reader, agentNo, commandNo int64) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM commands WHERE agent_no = ? AND `+ActiveCommands+`
		AND status = 'pending' AND command_no <> ?)`, agentNo, commandNo)
}

// nextDispatchedAt returns the earliest hand-over after the given time among the agent's dispatched rows of
// redeliverable actions that live at least until interval after it; the zero time when there is none.
func nextDispatchedAt(tx store.Reader, agentNo int64, after time.Time, interval time.Duration) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(dispatched_at) FROM commands WHERE agent_no = ? AND `+ActiveCommands+`
		AND status = 'dispatched' AND action IN `+redeliverable+` AND dispatched_at > ? AND dispatched_at + ? <= timeout_at`,
		agentNo, after, interval.Microseconds())
}

// expiredCommands lists open commands whose deadline lies before now, the longest over first.
func expiredCommands(tx store.Reader, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT command_no FROM commands WHERE `+handedCommands+` AND timeout_at < ?
ORDER BY timeout_at LIMIT ?`, tx.Now(), limit)
}

// anyDeadlineAfter reports whether an open command's deadline lies after the time. This and the next methods pass over
// the parents of bulk retries, which have no agent: their deadline is that of the whole.
func anyDeadlineAfter(tx store.Reader, latest time.Time) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM commands WHERE `+tooFarAhead+`)`, latest, tx.Now())
}

// boundDeadlines brings every deadline of an open command that lies after the time forward to it. A command
// with a timeout of its own is held to that instead, here and in anyDeadlineAfter.
func boundDeadlines(tx *store.Tx, latest time.Time) error {
	return tx.Do(`UPDATE commands SET timeout_at = `+latestDeadline+` WHERE `+tooFarAhead, latest, tx.Now())
}

// renewFires gives the deadline to the pending schedule.fire commands that are still in time and have no timeout of
// their own.
func renewFires(tx *store.Tx, deadline time.Time) error {
	return tx.Do(`UPDATE commands SET timeout_at = ? WHERE `+handedCommands+` AND timeout_at >= ? AND status = 'pending'
		AND action = 'schedule.fire' AND timeout_seconds IS NULL`, deadline, tx.Now())
}

// strandedCommands lists dispatched, unacked commands that are safe to repeat, whose deadline lies ahead of now and whose
// last hand-over was to a WebSocket session.
func strandedCommands(tx store.Reader, now time.Time, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT c.command_no FROM commands c WHERE `+ActiveCommands+` AND c.status = 'dispatched'
		AND c.timeout_at >= ? AND c.acked_at IS NULL AND c.action IN `+safeToRepeat+`
		AND (SELECT d.transport FROM deliveries d WHERE d.command_no = c.command_no ORDER BY d.attempt DESC LIMIT 1) = 'ws'
		ORDER BY c.timeout_at LIMIT ?`, now, limit)
}

// agentsWithPending lists the agents above the number that have a pending command, by number.
func agentsWithPending(tx store.Reader, above int64, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT DISTINCT agent_no FROM commands WHERE `+ActiveCommands+` AND status = 'pending'
		AND agent_no > ? ORDER BY agent_no LIMIT ?`, above, limit)
}

// nextDeadline returns the earliest deadline of an open command; the zero time when there is none.
func nextDeadline(tx store.Reader) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(timeout_at) FROM commands WHERE `+handedCommands)
}
