package job

import (
	"context"
	"encoding/json"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// tell adds to the story what a decision changed, and counts it once it is durable.
func (jt *jobTx) tell(was Job, out decide.Outcome, c cause) error {
	j := &jt.row
	if was.State == j.State && was.Wait == j.Wait && was.Kept == j.Kept && was.Outcome == j.Outcome {
		return nil
	}
	e, from, to := jt.e, was.State, j.State
	jt.tx.Hint(func() { e.o.Hub.Wake(archive.JobStatesKey{}) })
	if from != to {
		jt.tx.AfterCommit(func() { e.o.Observer.Moved(from, to) })
	}
	detail := map[string]any{"from": stateText(was.State), "to": stateText(j.State)}
	if c.what != "" {
		detail["because"] = c.what
	}
	if out.Row != "" {
		detail["rule"] = string(out.Row)
	}
	if j.Error != nil && (j.State == stateWaiting || j.State == stateCancelling || j.State == stateManual || isTerminal(j.State)) {
		detail["error"] = errorEntry(j.Error)
	}
	event := EntryState
	switch {
	case j.State == stateWaiting:
		event = EntryWaiting
		detail["reason"], detail["returns_to"] = waitReason(j.Wait), stateText(j.Kept)
		if j.WaitDetail != "" {
			detail["detail"] = j.WaitDetail
		}
		if !j.RetryAt.IsZero() {
			detail["until"] = j.RetryAt
		}
	case j.State == stateCancelling:
		detail["outcome"] = stateText(j.Outcome)
	case j.State == stateManual:
		event = EntryManual
	}
	return jt.entry(event, 0, 0, detail)
}

func errorEntry(m *pb.ErrorDetail) map[string]any {
	return map[string]any{"code": codeText(m.GetCode()), "retryable": m.GetRetryable(), "message": m.GetMessage(), "details": m.GetDetails()}
}

// By is who makes a decision.
type By struct {
	Principal string // who a credential proves; empty: the appliance itself
	SourceIP  string
	UserAgent string
}

// record adds a decision to the audit log and to the story, in the transaction that carries it out.
func (jt *jobTx) record(action string, c cause) error {
	meta := map[string]any{"job_state": stateText(jt.row.State), "title": jt.row.Title}
	if c.reason != "" {
		meta["reason"] = c.reason
	}
	if c.grant != 0 {
		meta["attempts"] = c.grant
	}
	if c.what != "" {
		meta["because"] = c.what
	}
	if o := jt.row.Request.Origin; o != (Origin{}) {
		meta["origin"] = o
	}
	raw, err := json.Marshal(meta)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode audit metadata of %s", action)
	}
	target := jt.row.ID.String()
	entry := audit.Entry{UserID: optional.Of(c.by.Principal), Action: "archive." + action, TargetType: "archive_job", TargetID: &target,
		Result: audit.Success, Outcome: audit.Allow, Metadata: raw, SourceIP: optional.Of(c.by.SourceIP), UserAgent: optional.Of(c.by.UserAgent)}
	if err := jt.e.o.Audit.Append(jt.tx, entry); err != nil {
		return err
	}
	detail := map[string]any{"decision": action}
	if c.by.Principal != "" {
		detail["by"] = c.by.Principal
	}
	if c.reason != "" {
		detail["reason"] = c.reason
	}
	return jt.entry(EntryDecision, 0, 0, detail)
}

// update runs a write transaction of the engine.
func (e *Engine) update(ctx context.Context, op string, fn func(*store.Tx) error) error {
	return e.o.Store.Update(ctx, "archive."+op, fn)
}
