package command

import (
	"bytes"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// maxResultError is the longest error text of a command_result frame (agents D.3).
const maxResultError = 8192

// lookup finds the command an ack or result speaks of; ok is false when the id is not a UUID or names no command of
// this agent and project, which is a durable no-op (agents E.4).
func lookupOwn(tx *store.Tx, p agent.Peer, frameID string) (cmd Command, ok bool, err error) {
	id, err := uuid.Parse(frameID)
	if err != nil {
		return Command{}, false, nil
	}
	cmd, err = commandOfAgent(tx, p.ProjectNo, p.AgentNo, id)
	return cmd, err == nil, store.NoRowIsZero(err)
}

// ApplyAck records that the agent accepted a command (agents E.3, E.4), inside the Router's transaction. An ack
// of a foreign, unknown or terminal command, and a repeated one, change nothing. Errors are the store's.
func (c *Commands) ApplyAck(tx *store.Tx, p agent.Peer, frameID string, _ rawjson.Value) error {
	cmd, ok, err := lookupOwn(tx, p, frameID)
	if err != nil || !ok {
		return err
	}
	now := tx.Now()
	next, changed := cmd.Ack(now)
	if cmd.Status.Terminal() {
		return nil
	}
	// A redelivered command is acked again: its newest attempt has not been.
	if err := ackDeliveries(tx, cmd.No, now); err != nil {
		return err
	}
	if !changed {
		return nil
	}
	return c.put(tx, cmd, next, EventAcked, nil)
}

// resultFrame is a checked command_result payload.
type resultFrame struct {
	success bool
	result  rawjson.Value
	err     *string
}

// parseResult reads a command_result payload (agents D.3). The status must be known; a result or error that is not
// what it should be reads as null, and a longer error is cut: the agent sends its result once, and what it says must not be
// lost over a detail (agents C.7).
func parseResult(payload rawjson.Value) (r resultFrame, err error) {
	status := payload.Get("status")
	switch {
	case status.StrEqual("success"):
		r.success = true
	case status.StrEqual("failed"):
	default:
		return r, fault.Field("status", "must be success or failed")
	}
	if v := payload.Get("result"); v.Kind() == rawjson.Object {
		r.result = v
	}
	if text, ok := payload.Get("error").Str(); ok {
		text = truncate.Runes(text, maxResultError)
		r.err = &text
	}
	return r, nil
}

// ApplyResult ends a command with the agent's result (agents E.3, E.4), inside the Router's transaction. A
// result of a foreign or unknown command changes nothing; one of a terminal command leaves its status and is counted.
// A success that demonstrably had no effect fails the command.
// Errors: Invalid for a payload that breaks the rules of command_result, otherwise the store's.
func (c *Commands) ApplyResult(tx *store.Tx, p agent.Peer, frameID string, payload rawjson.Value) error {
	r, err := parseResult(payload)
	if err != nil {
		return err
	}
	cmd, ok, err := lookupOwn(tx, p, frameID)
	if err != nil || !ok {
		return err
	}
	if cmd.awaitsEffect() {
		return nil // a repeat of the frame
	}
	var seen effect
	if r.success {
		if seen, err = judgeEffect(tx, cmd, r.result); err != nil {
			return err
		}
		if seen.missing != "" {
			r.success, r.err = false, &seen.missing
		}
	}
	if r.err, err = explainError(tx, cmd, r.err); err != nil {
		return err
	}
	if err := c.recordResult(tx, cmd, r); err != nil || cmd.Status.Terminal() {
		return err
	}
	if len(seen.restarting) > 0 {
		return c.awaitRestart(tx, cmd, r.result, seen.restarting)
	}
	if r.success && cmd.Action == "restart_worker" && isBroadcast(cmd, r.result) {
		return c.endUnconfirmed(tx, cmd, r.result, "the worker's processes are not known")
	}
	if err := c.end(tx, cmd, r.success, r.stored(cmd), r.err); err != nil {
		return err
	}
	if cmd.Action != "reconcile_task" || c.onProbeAnswer == nil {
		return nil
	}
	if cmd, err = ByNo(tx, cmd.No); err != nil {
		return err
	}
	return c.onProbeAnswer(tx, p, cmd)
}

// recordResult does what a result entails even if it comes too late to change its command.
func (c *Commands) recordResult(tx *store.Tx, cmd Command, r resultFrame) error {
	if cmd.Status.Terminal() {
		tx.AfterCommit(func() { c.opts.Observer.CommandLateResult(cmd.Status) })
	}
	if err := c.reportRetries(tx, cmd, r); err != nil {
		return err
	}
	withResult := cmd
	withResult.Result = r.stored(cmd)
	return c.answered(tx, withResult, r.success, r.err)
}

// stored is the result as it is kept. The agents of Dramatiq and RQ call the task that a retry made task_id. It is added as
// new_task_id, so that clients need only one name.
func (r resultFrame) stored(cmd Command) []byte {
	if r.result.IsAbsent() {
		return nil
	}
	id := r.newTaskID(cmd)
	if r.success && cmd.Action == "retry_task" && id != "" && r.result.Get("new_task_id").IsAbsent() {
		return rawjson.AppendCanonicalObject(nil, r.result, "", []rawjson.Member{{Key: "new_task_id", Value: rawjson.AppendString(nil, id)}})
	}
	return bytes.Clone(r.result.Raw())
}

// end completes or fails an open command.
func (c *Commands) end(tx *store.Tx, cmd Command, success bool, result []byte, errText *string) error {
	if !success {
		next, err := cmd.Fail(errText, result, tx.Now())
		if err != nil {
			return err
		}
		if err := c.finish(tx, cmd, next, DeliveryFailed, next.Error); err != nil {
			return err
		}
		return c.retryAsRecorded(tx, next)
	}
	next, err := cmd.Complete(result, tx.Now())
	if err != nil {
		return err
	}
	return c.finish(tx, cmd, next, DeliverySuccess, nil)
}

// finish stores the end of a command that its receiver or a failed signature brought: row, ledger, timeline, audit.
func (c *Commands) finish(tx *store.Tx, before, after Command, outcome DeliveryOutcome, reason *string) error {
	if err := finishDeliveries(tx, after.No, tx.Now(), outcome, reason); err != nil {
		return err
	}
	event, result, auditOutcome := EventCompleted, audit.Success, audit.Allow
	if after.Status == Failed {
		event, result, auditOutcome = EventFailed, audit.Failed, audit.Failure
	}
	if err := c.put(tx, before, after, event, reason); err != nil {
		return err
	}
	meta := map[string]any{"action": after.Action, "agent_id": optional.Of(after.AgentID)}
	if after.Error != nil {
		meta["error"] = *after.Error
	}
	return c.log.Append(tx, audit.Entry{ProjectNo: after.ProjectNo, Action: "command." + string(after.Status),
		TargetType: "command", TargetID: new(after.ID.String()), Result: result, Outcome: auditOutcome, Metadata: JSON(meta)})
}
