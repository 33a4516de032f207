package command

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

// SelectProject finds a project, also when it is archived.
func SelectProject(tx store.Reader, no int64) (p Project, err error) {
	err = tx.QueryRow(`SELECT project_no, id, is_active FROM projects WHERE project_no = ?`, no).Scan(&p.No, &p.ID, &p.Active)
	return p, err
}

// SelectAgent finds an agent of the project, also when it is revoked.
func SelectAgent(tx store.Reader, projectNo int64, id uuid.UUID) (Agent, error) {
	return queryAgent(tx, `a.id = ? AND a.project_no = ?`, id, projectNo)
}

// SelectServer finds the hidden agent that stands for the server, if the server may control the project's Celery broker.
func SelectServer(tx store.Reader, projectNo int64) (Agent, error) {
	return queryAgent(tx, `a.agent_no = (SELECT s.agent_no FROM event_streams s JOIN brokers b USING (project_no)
		WHERE s.project_no = ? AND b.engine = 'celery' AND b.control)`, projectNo)
}

// agentByNo finds an agent by its number, also when it is revoked.
func agentByNo(tx store.Reader, agentNo int64) (Agent, error) {
	return queryAgent(tx, `a.agent_no = ?`, agentNo)
}

const selectFromAgents = `SELECT a.agent_no, a.id, a.name, a.project_no, p.id, p.is_active, a.state, ` + agent.SQLLastSeen + `,
	a.last_connect_at, a.revoked_at, a.engine_adapters, a.scheduler_adapters, a.capabilities, a.is_stream` + agent.FromAgents

func queryAgent(tx store.Reader, where string, args ...any) (Agent, error) {
	return scanAgent(tx.QueryRow(selectFromAgents+` WHERE `+where, args...))
}

func scanAgent(row *store.Row) (a Agent, err error) {
	var seen, connected, revoked time.Time
	err = row.Scan(&a.No, &a.ID, &a.Name, &a.ProjectNo, &a.ProjectID, &a.ProjectActive, &a.State, &seen, &connected, &revoked,
		store.JSON(&a.Engines), store.JSON(&a.Schedulers), store.JSON(&a.Capabilities), &a.IsServer)
	a.LastSeenAt, a.LastConnectAt, a.RevokedAt = store.TimeOrNil(seen), store.TimeOrNil(connected), store.TimeOrNil(revoked)
	return a, err
}

// agentAlive reports whether the agent is revoked or its project archived: the check before every claim.
func agentAlive(tx store.Reader, agentNo int64) (revoked, archived bool, err error) {
	err = tx.QueryRow(`SELECT a.revoked_at IS NOT NULL AND NOT a.is_stream, p.is_active = 0`+agent.FromAgents+` WHERE a.agent_no = ?`, agentNo).
		Scan(&revoked, &archived)
	return revoked, archived, err
}

// workersLackTask reports whether the agent's online workers list their tasks, and none has the task's name or has received the task.
func workersLackTask(tx store.Reader, a Agent, engine, taskID string) (lacks bool, err error) {
	return store.Scalar[bool](tx, `SELECT max(known.value = t.name OR w.name IS t.worker_name) IS 0 FROM tasks t
		CROSS JOIN agent_workers s ON s.agent_no = ?1 CROSS JOIN workers w ON w.project_no = t.project_no AND w.slot_no = s.agent_worker_no
		CROSS JOIN json_each(w.report, '$.tasks') known
		WHERE t.project_no = ?2 AND t.engine = ?3 AND t.task_id = ?4 AND s.state = 'online' AND w.state = 'online' AND w.engine = t.engine`,
		a.No, a.ProjectNo, engine, taskID)
}

// selectTask finds what a retry tells the agent of the task it retries.
func selectTask(tx store.Reader, projectNo int64, engine, taskID string) (t Task, err error) {
	var args, kwargs *string
	err = tx.QueryRow(`SELECT name, priority, priority_reported, args, kwargs FROM tasks WHERE project_no = ? AND engine = ? AND task_id = ?`,
		projectNo, engine, taskID).Scan(&t.Name, &t.Priority, &t.PriorityReported, &args, &kwargs)
	t.HadArgs = holdsArguments(args, "[]") || holdsArguments(kwargs, "{}")
	if err == nil {
		t.NameMayBeLabel, err = retry.Target{ProjectNo: projectNo, Engine: engine, TaskID: taskID}.NameMayBeLabel(tx)
	}
	return t, err
}

// holdsArguments reports whether reported arguments are anything beside nothing.
func holdsArguments(text *string, empty string) bool {
	return text != nil && *text != empty && *text != "null"
}

// selectAgents lists the agents of a project that are not revoked, by name.
func selectAgents(tx store.Reader, projectNo int64) ([]Agent, error) {
	return store.List(tx, scanAgent, selectFromAgents+` WHERE a.project_no = ? AND a.revoked_at IS NULL ORDER BY a.name`, projectNo)
}

// bulkOfCommand finds the bulk retry that a command is the parent or a child of; the zero value when there is none.
func bulkOfCommand(tx store.Reader, commandNo int64) (b BulkStanding, err error) {
	const columns = `SELECT b.command_no, c.id, c.status, b.total, b.completed, b.failed, b.timed_out, b.refused, b.cancelled,
		(SELECT count(*) FROM bulk_retry_tasks w WHERE w.bulk_retry_no = b.bulk_retry_no AND ` + OpenBulkTasks + ` AND w.status = 'issued'),
		coalesce(b.wait_reason, ''), b.paused_at IS NOT NULL, b.unconfirmed, `
	const from = ` FROM bulk_retries b JOIN commands c ON c.command_no = b.command_no`
	dest := []any{&b.ParentNo, &b.ParentID, &b.ParentStatus, &b.Total, &b.Completed, &b.Failed, &b.TimedOut, &b.Refused, &b.Cancelled,
		&b.InFlight, &b.WaitReason, &b.Paused, &b.Unconfirmed, &b.Position}
	err = store.NoRowIsZero(tx.QueryRow(columns+`0`+from+` WHERE b.command_no = ?`, commandNo).Scan(dest...))
	if err != nil || b.ParentNo != 0 {
		return b, err
	}
	err = store.NoRowIsZero(tx.QueryRow(columns+`t.position`+from+` JOIN bulk_retry_tasks t ON t.bulk_retry_no = b.bulk_retry_no
		WHERE t.command_no = ?`, commandNo).Scan(dest...))
	return b, err
}

// OpenBulkTasks is the condition of the partial index over the tasks that a bulk retry has still to do with.
const OpenBulkTasks = `status IN ('waiting', 'issued')`
