package command

import (
	"cmp"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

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
