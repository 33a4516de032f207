package proposal

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

const (
	sqlProposal = `SELECT o.item_no, i.id, i.deleted_at IS NOT NULL, r.room_no, r.id, o.room_agent_no, o.agent_id, o.agent_name,
	coalesce(o.project_no, 0), p.id, coalesce(p.slug, ''), o.epoch, o.expires_at, o.state, o.decided_by, o.decider_name, o.command_id,
	o.outcome, o.plan, r.name, i.position, (SELECT id FROM room_items WHERE item_no = i.thread_root_no)
	FROM room_proposals o CROSS JOIN room_items i ON i.item_no = o.item_no CROSS JOIN rooms r ON r.room_no = i.room_no
	LEFT JOIN projects p ON p.project_no = o.project_no`
	sqlOpen = sqlProposal + ` WHERE o.state IN ('pending', 'running')`
)

func scanProposal(row *store.Row) (p Proposal, err error) {
	var plan string
	if err := row.Scan(&p.itemNo, &p.ID, &p.deleted, &p.roomNo, &p.RoomID, &p.agentNo, &p.AgentID, &p.AgentName, &p.Project.No, &p.Project.ID,
		&p.Project.Slug, &p.epoch, &p.ExpiresAt, &p.State, &p.decidedBy, &p.DeciderName, &p.CommandID, &p.Outcome, &plan,
		&p.roomName, &p.position, &p.threadID); err != nil {
		return p, err
	}
	err = store.FromJSON(plan, &p.Plan)
	return p, err
}

func selectProposal(tx store.Reader, id uuid.UUID) (Proposal, error) {
	return scanProposal(tx.QueryRow(sqlProposal+` WHERE o.item_no = (SELECT item_no FROM room_items WHERE id = ?)`, id))
}

func selectOpen(tx store.Reader) ([]Proposal, error) { return store.All(tx, scanProposal, sqlOpen) }

func selectOpenOf(tx store.Reader, agentNo, roomNo int64) ([]Proposal, error) {
	return store.All(tx, scanProposal, sqlOpen+` AND o.room_agent_no = ? AND i.room_no = ?`, agentNo, roomNo)
}

func insertProposal(tx *store.Tx, p *Proposal) error {
	plan, err := store.JSONText(p.Plan)
	if err != nil {
		return err
	}
	return tx.Do(`INSERT INTO room_proposals (item_no, room_agent_no, agent_id, agent_name, project_no, epoch, expires_at, state, plan)
		VALUES (?, ?, ?, ?, ?, ?, ?, 'pending', ?)`, p.itemNo, p.agentNo, p.AgentID, p.AgentName, store.OrNull(p.Project.No), p.epoch,
		p.ExpiresAt, plan)
}

func updateProposal(tx *store.Tx, p *Proposal) error {
	plan, err := store.JSONText(p.Plan)
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE room_proposals SET state = ?, decided_by = ?, decider_name = ?, command_id = ?, outcome = ?, plan = ?
		WHERE item_no = ?`,
		string(p.State), p.decidedBy, p.DeciderName, store.IDOrNull(p.CommandID), p.Outcome, plan, p.itemNo)
}

// maxCompared leaves more than MaxTasks to retry, even if most tasks were sent again.
const maxCompared = 5 * MaxTasks

// selectFailed sorts the failed tasks of a failure group, oldest first.
func selectFailed(tx store.Reader, in Project, g failure.Group) (found candidates, err error) {
	var q store.Where
	task.MatchTasks(&q, in.No, task.Filter{State: task.Failure, Failure: g.ID})
	err = store.Each(tx, func(row *store.Row) error {
		var id string
		var status retry.Status
		if err := row.Scan(status.Columns(&id)...); err != nil {
			return err
		}
		found.add(id, status.State())
		if len(found.unretried) > maxCompared {
			return store.ErrStop
		}
		return nil
	}, q.Text(`SELECT t.task_id, `+retry.SQLStatus+` FROM tasks t`)+` ORDER BY t.id`, q.Args...)
	if err != nil {
		return found, err
	}
	err = found.narrow(tx, in, g.Engine)
	return found, err
}

// selectFallback finds the retry of the same task that was issued in the transaction in which a retry failed.
func selectFallback(tx store.Reader, commandNo int64) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT n.command_no FROM commands c CROSS JOIN commands n ON n.project_no = c.project_no AND n.action = 'retry_task'
		AND n.target_id = c.target_id AND n.command_no > c.command_no AND n.issued_by = c.issued_by AND n.issued_at = c.completed_at
		WHERE c.command_no = ? ORDER BY n.command_no LIMIT 1`, commandNo)
}

// policyEvicts reports whether the policy evicts a source once its copies are complete.
func policyEvicts(tx store.Reader, id uuid.UUID) (evicts bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_batches b CROSS JOIN archive_policies p ON p.batch_no = b.batch_no
		WHERE b.id = ? AND p.rule -> 'give_up' IS NOT NULL)`, id)
}

// queuedRetry is a retry that an agent has confirmed.
type queuedRetry struct {
	oldID, newID string    // of the task; newID is "" if the agent named none
	failedAt     time.Time // of the failure that was retried
	isExact      bool
	endState     string // of the run that an exact retry has led to
}

// sqlCommands selects as c the command ?1 and, of a bulk retry, its children.
const sqlCommands = `(SELECT ?1 AS command_no UNION ALL SELECT t.command_no FROM bulk_retries b
	CROSS JOIN bulk_retry_tasks t ON t.bulk_retry_no = b.bulk_retry_no WHERE b.command_no = ?1) n
	CROSS JOIN commands c ON c.command_no = n.command_no`

// selectQueued lists the confirmed retries of a command: itself, or the children of a bulk retry.
func selectQueued(tx store.Reader, commandNo int64) ([]queuedRetry, error) {
	return store.All(tx, func(row *store.Row) (r queuedRetry, err error) {
		err = row.Scan(&r.oldID, &r.newID, &r.failedAt, &r.isExact, &r.endState)
		return r, err
	}, `SELECT x.task_id, coalesce(x.new_task_id, ''), x.task_finished_at, x.is_exact, coalesce(x.end_state, '')
		FROM `+sqlCommands+` CROSS JOIN task_retries x ON x.command_no = c.command_no WHERE x.state = 'retried' AND `+retry.SQLNamedRetry, commandNo)
}

// selectUnconfirmed lists the tasks of a command whose retry may have run.
func selectUnconfirmed(tx store.Reader, commandNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT x.task_id FROM `+sqlCommands+` CROSS JOIN task_retries x ON x.command_no = c.command_no
		WHERE x.state = 'unconfirmed' AND `+retry.SQLNamedRetry, commandNo)
}

// wasDispatched reports whether a worker has taken the command, or any child of a bulk retry.
func wasDispatched(tx store.Reader, commandNo int64) (taken bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM `+sqlCommands+` WHERE c.action <> 'bulk_retry' AND c.dispatched_at IS NOT NULL)`,
		commandNo)
}
