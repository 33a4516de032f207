package job

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// CommandAcked implements command.Handler: it is called in the queue's transaction with the first answer to a command of a
// job, however late it comes (archive 2.6, 3.4).
func (e *Engine) CommandAcked(tx *store.Tx, link archive.Link, row command.Row, ack *pb.CommandAck) error {
	return e.ofCommand(tx, row, func(jt *jobTx) error { return jt.acked(row, ack) })
}

func (jt *jobTx) acked(row command.Row, ack *pb.CommandAck) (err error) {
	tx := jt.tx
	ev := decide.Acked{ID: row.ID, Status: pb.AckStatus_ACK_STATUS_ACCEPTED}
	event, words := EntryAcked, row.Kind.String()+" was accepted"
	detail := map[string]any{"command": row.Kind.String()}
	switch row.State {
	case command.Rejected:
		ev.Status, ev.Code = pb.AckStatus_ACK_STATUS_REJECTED, ack.GetError().GetCode()
		event, words = EntryRejected, row.Kind.String()+" was rejected"
	case command.Conflict:
		ev.Status, ev.Code = pb.AckStatus_ACK_STATUS_CONFLICT, pb.ErrorCode_ERROR_CODE_COMMAND_CONFLICT
		event, words = EntryConflict, row.Kind.String()+" met a conflict"
	}
	if row.Before == command.Parked || row.Before == command.Withdrawn || row.Before == command.Superseded {
		detail["late"] = string(row.Before)
	}
	if m := ack.GetError(); m != nil {
		detail["error"] = map[string]any{"code": codeText(m.GetCode()), "message": m.GetMessage()}
		words += ": " + m.GetMessage()
	}
	if row.Step != 0 {
		detail["step"], detail["attempt"] = stepText(row.Step), row.StepAttempt
	}
	if err := jt.entry(event, row.Daemon.No, row.No, detail); err != nil {
		return err
	}
	c := cause{what: words, detail: ack.GetError(), from: row}
	if c.k, err = cursorOf(ack.GetCursor()); err != nil {
		return err
	}
	if row.State == command.Rejected {
		ev.Cursor = c.k
	}
	var what decide.Event = ev
	if row.State == command.Conflict && row.Before != "" && row.Before.Answered() {
		// It contradicts an answer that was applied long ago.
		what = decide.ConflictSeen{Role: jt.at(row.Daemon.No).Role, Code: ev.Code}
	} else {
		jt.unanswer(row)
	}
	if err := jt.advance(what, c); err != nil {
		return err
	}
	if err := jt.compareCommit(jt.at(row.Daemon.No).Role, ack.GetCursor().GetCommitEvidenceSha256()); err != nil {
		return err
	}
	if row.Kind == archive.RequestJobSnapshot && row.State == command.Accepted && jt.row.State == stateWaiting &&
		jt.row.Wait == waitReconcile {
		jt.row.RetryAt = tx.Now().Add(snapshotWait)
		if err := updateJob(tx, &jt.row); err != nil {
			return err
		}
	}
	if p := jt.at(row.Daemon.No); p != nil && row.State == command.Accepted &&
		(p.ConfirmedRevision < int64(row.ExpectedRevision) || p.ConfirmedSequence < int64(row.ExpectedSequence)) {
		p.ConfirmedRevision = max(p.ConfirmedRevision, int64(row.ExpectedRevision))
		p.ConfirmedSequence = max(p.ConfirmedSequence, int64(row.ExpectedSequence))
		return updateParticipant(tx, p)
	}
	return nil
}

// compareCommit holds the job when the cursor of an acknowledgement names another commit than control has stored.
func (jt *jobTx) compareCommit(role pb.ParticipantRole, digest string) error {
	if digest == "" {
		return nil
	}
	if err := jt.current(); err != nil || !jt.view.ClaimsOtherCommit(role, digest) {
		return err
	}
	return jt.contradicted(role, pb.ErrorCode_ERROR_CODE_COMMIT_CONFLICT, decide.OtherCommit)
}

// changesNothing reports whether actions do nothing but let things go on as they were.
func changesNothing(actions []decide.Action) bool {
	for _, a := range actions {
		switch a.(type) {
		case decide.Ack, decide.Resend:
		default:
			return false
		}
	}
	return true
}

// unanswer shows the row as it was before its answer: the answer is what is to be applied.
func (jt *jobTx) unanswer(row command.Row) {
	if v := jt.view.Command(row.ID); v != nil {
		v.Status, v.Code = decide.Status(row.Before), codeNone
		v.Lease = pb.LeaseState_LEASE_STATE_NONE
	}
}

// ofCommand runs a decision about the job of a command.
func (e *Engine) ofCommand(tx *store.Tx, row command.Row, decide func(*jobTx) error) error {
	return e.with(tx, row.JobNo, func(jt *jobTx) error {
		if jt.at(row.Daemon.No) == nil {
			return fault.New(fault.Internal, "command %s is for a daemon that has no part in job %s", row.ID, jt.row.ID)
		}
		return decide(jt)
	})
}

// CommandExhausted implements command.Handler: the attempts are used up, and the job waits for the answer or for a person.
func (e *Engine) CommandExhausted(tx *store.Tx, row command.Row) error {
	return e.ofCommand(tx, row, func(jt *jobTx) error {
		if err := jt.entry(EntryExhausted, row.Daemon.No, row.No, map[string]any{"command": row.Kind.String(), "attempts": row.Attempts}); err != nil {
			return err
		}
		return jt.advance(decide.Exhausted{ID: row.ID}, cause{what: row.Kind.String() + " got no response, and has no attempts left", from: row})
	})
}

// decideAgain makes a new decision of archive 4.2 with the cursor that came with the message, or the one reported last.
func (jt *jobTx) decideAgain(a decide.DecideAgain, c cause) error {
	p := jt.view.Party(a.Role)
	if p == nil {
		return fault.New(fault.Internal, "a decision about a participant that is not there")
	}
	k := c.k
	if k == nil && c.detail.GetCode() != pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		k = p.Reported
	}
	return jt.reconciled(decide.Input{Job: &jt.view, Role: a.Role, K: k, Refused: a.Refused}, c.what)
}

// reconciled makes one decision of archive 4.2 and writes it.
func (jt *jobTx) reconciled(in decide.Input, what string) error {
	if err := jt.current(); err != nil {
		return err
	}
	return jt.decided(decide.Decide(in), in, what)
}

// decided writes a decision of archive 4.2.
func (jt *jobTx) decided(out decide.Outcome, in decide.Input, what string) error {
	e, row := jt.e, string(out.Row)
	jt.tx.AfterCommit(func() { e.o.Observer.Decided(row) })
	was := jt.row
	if err := jt.apply(out, cause{what: what}); err != nil {
		return err
	}
	p := jt.part(in.Role)
	if p == nil {
		return nil
	}
	daemonNo := p.DaemonNo
	jt.wakes[daemonNo] = true
	if changesNothing(out.Actions) && was.State == jt.row.State && was.Wait == jt.row.Wait {
		return nil // a daemon that comes and goes must not fill the story
	}
	return jt.entry(EntryReconcile, daemonNo, 0, map[string]any{"rule": row, "because": what})
}
