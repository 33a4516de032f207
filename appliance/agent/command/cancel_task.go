package command

import (
	"cmp"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// CancelHook withdraws the pending retries of a task, in the transaction that issues a user's cancel of it. Its note says what
// became of them, and is "" if there were none.
type CancelHook func(tx *store.Tx, projectNo int64, engine, taskID string) (note string, err error)

// OnCancel sets the hook. It must be called before the first command is issued.
func (c *Commands) OnCancel(h CancelHook) { c.onCancel = h }

// withdrawRetries returns the RetryNote of a new command. The server's repeats of a cancel withdraw nothing.
func (c *Commands) withdrawRetries(tx *store.Tx, p access.Principal, cmd Command) (string, error) {
	if cmd.Action != "cancel_task" || c.onCancel == nil || p.Kind == byServer.Kind {
		return "", nil
	}
	engine, taskID, _ := strings.Cut(optional.Value(cmd.TargetID), ":")
	return c.onCancel(tx, cmd.ProjectNo, engine, taskID)
}

// RepeatCancels is a task.ReceiptHook. Celery keeps cancels in its workers' memory, so it sends a cancel again when a worker
// that does not know of it has received the task.
func (c *Commands) RepeatCancels(tx *store.Tx, projectNo int64, receipts []task.Receipt) error {
	for _, r := range receipts {
		if err := c.repeatCancel(tx, projectNo, r); err != nil {
			return err
		}
	}
	return nil
}

func (c *Commands) repeatCancel(tx *store.Tx, projectNo int64, r task.Receipt) error {
	cancel, err := task.CancelOf(tx, projectNo, r.Engine, r.TaskID)
	if err != nil || cancel.CommandNo == 0 || cancel.Repeats >= task.MaxCancelRepeats {
		return err
	}
	original, err := ByNo(tx, cancel.CommandNo)
	if err != nil {
		return err
	}
	// The agent that reported the receipt is online and uses the task's broker, while the first one may have been replaced.
	target, err := agentByNo(tx, cmp.Or(r.AgentNo, cancel.AgentNo))
	if err != nil {
		return err
	}
	covered, err := cancelFollows(tx, original, target.No, r.At)
	if err != nil || covered {
		return err
	}
	_, err = c.IssueIn(tx, byServer, IssueRequest{ProjectNo: projectNo, AgentID: target.ID, Action: original.Action, Payload: original.Payload})
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Invalid) {
		return nil // the agent cannot take it, which must not cost the events
	}
	return err
}
