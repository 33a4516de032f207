package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// cause is what a decision came from: what its actions need beside it.
type cause struct {
	what   string          // one phrase for the story
	detail *pb.ErrorDetail // the error that came with it, if any
	event  *pb.JobEvent    // the accepted event
	from   command.Row     // the command that the event or acknowledgement belongs to
	k      *decide.Cursor  // that came with the message
	def    *pb.JobDefinition
	by     By     // for decisions of a person
	reason string // a person's words
	grant  uint32
}

// apply writes an outcome: the rows, then its actions in their order, then what they ask to be decided at once.
func (jt *jobTx) apply(out decide.Outcome, c cause) error {
	before, was := slices.Clone(jt.parts), jt.row
	jt.take(out.Job, c)
	if has[decide.MakePlaceholder](out.Actions) {
		if err := jt.makePlaceholder(); err != nil {
			return err
		}
		before = nil
	}
	if err := jt.timeOf(was, c); err != nil {
		return err
	}
	if err := jt.alertsOfEnd(was); err != nil {
		return err
	}
	if has[decide.StoreDefinition](out.Actions) {
		if err := jt.storeDefinition(c.def); err != nil {
			return err
		}
	}
	if err := jt.tell(was, out, c); err != nil {
		return err
	}
	for _, a := range out.Actions {
		if err := jt.act(a, c); err != nil {
			return err
		}
	}
	if err := jt.alertPurge(out); err != nil {
		return err
	}
	if err := jt.writeRows(before); err != nil {
		return err
	}
	jt.stale = true
	ends := jt.ends
	jt.ends = nil
	for _, fn := range ends {
		if err := jt.current(); err != nil {
			return err
		}
		if err := fn(); err != nil {
			return err
		}
	}
	return nil
}

func has[A decide.Action](actions []decide.Action) bool {
	return slices.ContainsFunc(actions, func(a decide.Action) bool { _, ok := a.(A); return ok })
}

// take copies the decided job into the rows.
func (jt *jobTx) take(v decide.Job, c cause) {
	j := &jt.row
	j.Operation, j.Placeholder, j.Digest = v.Operation, v.Placeholder, v.Definition
	j.State, j.Kept, j.Wait, j.Outcome = v.State, v.Kept, v.Wait, v.Outcome
	j.Revision, j.Sequence = int64(v.Revision), int64(v.Sequence)
	j.Position, j.Attempt, j.Failures, j.Allowance = v.Completed, int(v.StepAttempt), int(v.Failures), int(v.Allowance)
	j.Committed, j.Undone, j.ByPerson, j.Restore = v.Committed, v.Undone, v.EndedByPerson, v.Restore
	j.Intent = v.Intent
	switch {
	case v.Code == codeNone:
		j.Error = nil
	case c.detail.GetCode() == v.Code:
		j.Error = jt.withDaemon(c)
	case v.Code != jt.view.Code || j.Error == nil:
		j.Error = failure(v.Code, explainCode(v.Code))
	}
	for _, role := range roles {
		d := v.Party(role)
		p := jt.part(role)
		if d == nil || p == nil {
			continue
		}
		p.Revision, p.Sequence = int64(d.Revision), int64(d.Sequence)
		p.State, p.Committed, p.CommitDigest = d.State, d.Committed, d.CommitEvidence
		p.Assigned, p.Absent, p.WoundDown, p.Closed, p.Expecting = d.Assigned, d.Absent, d.WoundDown, d.Closed, d.Expecting
		p.Resuming, p.Decided = d.Resuming, 0
		if d.Decided {
			p.Decided = jt.peers[p.DaemonNo].Generation
		}
		if c.event != nil && p.DaemonNo == c.from.Daemon.No { // what its acknowledgement will tell
			p.ConfirmedRevision, p.ConfirmedSequence = j.Revision, j.Sequence
		}
		if d.Reported == nil {
			p.Reported = nil
		} else if m := d.Reported.Message(); !proto.Equal(m, p.Reported) {
			p.Reported, p.ReportedAt = m, jt.tx.Now()
		}
	}
}

// timeOf sets the columns that follow from a change of state.
func (jt *jobTx) timeOf(was Job, c cause) error {
	j, now := &jt.row, jt.tx.Now()
	if j.State != was.State && j.State == statePreflight && j.StartedAt.IsZero() {
		j.StartedAt = now
	}
	if isTerminal(j.State) != isTerminal(was.State) {
		j.EndedAt = time.Time{}
		if isTerminal(j.State) {
			j.EndedAt = now
		}
	}
	if j.State == stateCompleted {
		j.Permille = archive.CompleteWeight // also where a person took it as completed
	}
	j.Permille = max(j.Permille, int(archive.CompletedPermille(j.Operation, j.Position)))
	if j.State != stateWaiting {
		j.RetryAt, j.WaitDetail = time.Time{}, ""
		return nil
	}
	if was.State == stateWaiting && was.Wait == j.Wait && was.Failures == j.Failures {
		return nil
	}
	j.RetryAt, j.WaitDetail = time.Time{}, c.detail.GetMessage()
	switch j.Wait {
	case waitBackoff, waitBackend, waitRoute:
		pause := retryPause.Delay(j.Failures - 1)
		if jt.view.AwaitsTargetCheck() { // looks at the tree are not counted: the pause grows with the time
			pause = max(pause, min(now.Sub(jt.row.RetainUntil)/2, retryPause.Cap))
		}
		j.RetryAt = now.Add(max(pause, c.detail.GetRetryAfter().AsDuration()))
	case waitSpace:
		j.RetryAt = now.Add(spacePause.Delay(max(j.Attempt, j.Failures) - 1))
	case waitRetention:
		j.RetryAt = j.RetainUntil
	}
	if !j.RetainUntil.IsZero() { // an eviction lends its reservations from now on
		return jt.wakeWaiting()
	}
	return nil
}

// act writes one action.
func (jt *jobTx) act(a decide.Action, c cause) error {
	q := jt.e.o.Commands
	switch a := a.(type) {
	case decide.Acknowledge:
		return jt.onCommand(a.ID, EntryAcked, "found in the daemon's cursor", q.MarkAccepted)
	case decide.CloseLease:
		return jt.onCommand(a.ID, "", "", q.Close)
	case decide.Retire:
		return jt.onCommand(a.ID, "", "", q.Retire)
	case decide.Withdraw:
		return jt.onCommand(a.ID, EntryWithdrawn, "withdrawn: it is not sent again", q.Withdraw)
	case decide.Supersede:
		return jt.onCommand(a.ID, EntryWithdrawn, "replaced by a newer decision", q.Supersede)
	case decide.Park:
		return jt.park(a.ID)
	case decide.Grant:
		return jt.onCommand(a.ID, "", "", func(tx *store.Tx, no int64) error {
			return q.Grant(tx, no, max(c.grant, 1))
		})
	case decide.Resend:
		row, err := jt.cmd(a.ID)
		jt.wakes[row.Daemon.No] = true
		return err
	case decide.Assign:
		return jt.assign(a.Role)
	case decide.Execute:
		return jt.execute(a)
	case decide.Cancel:
		return jt.enqueue(a.Role, a.Expected, jt.row.Digest, &pb.Command{Operation: &pb.Command_CancelJob{CancelJob: &pb.CancelJobCommand{
			Reason: archive.Clip(cmp.Or(c.reason, jt.row.Error.GetMessage(), "cancelled"), 512), Cleanup: a.Cleanup}}})
	case decide.Close:
		return jt.enqueue(a.Role, a.Expected, jt.row.Digest, &pb.Command{Operation: &pb.Command_CloseJob{CloseJob: &pb.CloseJob{
			FinalState: a.Final, DiscardJobFiles: a.Discard}}})
	case decide.Reconcile:
		return jt.reconcile(a)
	case decide.RequestSnapshot:
		return jt.enqueue(a.Role, decide.Position{}, "", &pb.Command{Operation: &pb.Command_RequestJobSnapshot{
			RequestJobSnapshot: &pb.RequestJobSnapshot{FromSequence: 1, IncludeEvidence: true}}})
	case decide.Ack:
		jt.ack(a)
		return nil
	case decide.DecideAgain:
		jt.ends = append(jt.ends, func() error { return jt.decideAgain(a, c) })
		return nil
	case decide.TakeAside:
		// Nearly always there is none, and the view need not be made anew for it.
		some, err := anyAside(jt.tx, jt.row.No)
		if some {
			jt.ends = append(jt.ends, func() error { return jt.takeAside(a.ID) })
		}
		return err
	case decide.DropAside:
		if p := jt.part(a.Role); p != nil {
			return dropAsides(jt.tx, jt.row.No, p.DaemonNo)
		}
		return nil
	case decide.MakePlaceholder, decide.StoreDefinition:
		return nil // done before the rows were written
	case decide.RunChecks:
		jt.ends = append(jt.ends, jt.runChecks)
		return nil
	case decide.CheckTarget:
		jt.askTarget()
		return nil
	case decide.Reserve:
		return nil // runChecks does it, since it may find that it has to wait
	case decide.ReserveAgain:
		return jt.reserveAgain()
	case decide.Release:
		return jt.release()
	case decide.FollowUp:
		jt.ends = append(jt.ends, jt.followUp)
		return nil
	case decide.StoreEvidence:
		return jt.storeEvidence(a.Step, c)
	case decide.Audit:
		return jt.record(string(a.What), c)
	case decide.Alert:
		return jt.alert(a, c)
	}
	return fault.New(fault.Internal, "unknown action %T", a)
}

// onCommand changes a command row and notes it.
func (jt *jobTx) onCommand(id uuid.UUID, event, words string, do func(*store.Tx, int64) error) error {
	row, err := jt.cmd(id)
	if err != nil {
		return err
	}
	if err := do(jt.tx, row.No); err != nil {
		return err
	}
	jt.wakes[row.Daemon.No] = true
	if event == "" {
		return nil
	}
	return jt.entry(event, row.Daemon.No, row.No, map[string]any{"command": row.Kind.String(), "note": words})
}

func (jt *jobTx) park(id uuid.UUID) error {
	row, err := jt.cmd(id)
	if err != nil || !row.State.Unanswered() {
		return err
	}
	if row, err = command.ByNo(jt.tx, row.No); err != nil {
		return err
	}
	row.State = command.Parked
	return command.UpdateRow(jt.tx, &row)
}

func (jt *jobTx) assign(role pb.ParticipantRole) error {
	return jt.enqueue(role, decide.Position{}, jt.row.Digest, &pb.Command{Operation: &pb.Command_AssignJob{AssignJob: &pb.AssignJob{
		Definition: proto.CloneOf(jt.row.Definition), Role: role, DefinitionSha256: jt.row.Digest}}})
}

func (jt *jobTx) execute(a decide.Execute) error {
	proofs, err := jt.proofs()
	if err != nil {
		return err
	}
	notBefore := jt.row.RetainUntil
	if notBefore.IsZero() {
		notBefore = jt.tx.Now()
	}
	proven := map[pb.JobStep]archive.Proof{}
	for step, p := range proofs {
		proven[step] = archive.Proof{Message: p.Message, SHA256: p.SHA256}
	}
	step, err := archive.ExecuteStepCommand(jt.row.Definition, a.Step, a.Attempt, proven, notBefore)
	if err != nil {
		return err
	}
	if _, released := proofs[pb.JobStep_JOB_STEP_RELEASE]; released && step.GetVerify() != nil {
		if step.GetVerify().Released, err = selectProvenByFile(jt.tx, jt.row.No); err != nil {
			return err
		}
	}
	if verify := step.GetVerify(); verify != nil {
		verify.Start = jt.view.StartsCopy
	}
	if restore := step.GetRestore(); restore != nil { // The target is not asked, because a restore must work without it.
		seeders, err := Seeders(jt.tx, jt.row.Definition.GetSource().GetResourceId())
		if err != nil {
			return err
		}
		delete(seeders, jt.row.SourceNo)
		restore.CopySeeds = len(seeders) > 0 || jt.row.Definition.GetEviction().GetStartCopy()
	}
	return jt.enqueue(a.Role, a.Expected, jt.row.Digest, &pb.Command{Operation: &pb.Command_ExecuteStep{ExecuteStep: step}})
}

func (jt *jobTx) proofs() (map[pb.JobStep]Proof, error) { return selectProofs(jt.rtx, jt.row.No) }

func (jt *jobTx) reconcile(a decide.Reconcile) error {
	m := &pb.ReconcileJobCommand{Authoritative: a.Authoritative.Message(), Disposition: a.Disposition}
	for _, id := range a.Retire {
		m.RetireCommandIds = append(m.RetireCommandIds, id.String())
	}
	if a.Code != codeNone {
		m.Reason = failure(a.Code, explainCode(a.Code))
	}
	if a.Disposition == pb.ReconcileDisposition_RECONCILE_DISPOSITION_RESTORE_DEFINITION {
		m.Definition = proto.CloneOf(jt.row.Definition)
	}
	return jt.enqueue(a.Role, a.Expected, a.Definition, &pb.Command{Operation: &pb.Command_ReconcileJob{ReconcileJob: m}})
}

// enqueue stores a command for a participant.
func (jt *jobTx) enqueue(role pb.ParticipantRole, at decide.Position, digest string, m *pb.Command) error {
	p := jt.part(role)
	if p == nil {
		return fault.New(fault.Internal, "job %s has no %s", jt.row.ID, roleText(role))
	}
	m.JobId = jt.row.ID.String()
	if digest != "" {
		m.Precondition = &pb.CommandPrecondition{ExpectedRevision: at.Revision, ExpectedLastEventSequence: at.Sequence,
			DefinitionSha256: digest}
	}
	row, err := jt.e.o.Commands.Enqueue(jt.tx, command.New{Daemon: archive.DaemonRef{No: p.DaemonNo, ID: jt.peers[p.DaemonNo].ID},
		JobNo: jt.row.No, Command: m})
	if err != nil {
		return err
	}
	jt.wakes[p.DaemonNo] = true
	detail := map[string]any{"command": row.Kind.String()}
	if s := m.GetExecuteStep(); s != nil {
		detail["step"], detail["attempt"] = stepText(s.GetStep()), s.GetStepAttempt()
	}
	if r := m.GetReconcileJob(); r != nil {
		detail["disposition"], detail["retires"] = dispositionText(r.GetDisposition()), r.GetRetireCommandIds()
	}
	return jt.entry(EntryCommand, p.DaemonNo, row.No, detail)
}

// storeDefinition gives the draft its identity and makes it the job's.
func (jt *jobTx) storeDefinition(def *pb.JobDefinition) error {
	if def == nil {
		return fault.New(fault.Internal, "a definition is to be stored and there is none")
	}
	jt.row.Definition, jt.row.Digest = def, archive.DefinitionDigest(def)
	return putDefinition(jt.tx, &jt.row)
}

// withIdentity completes a draft.
func withIdentity(draft *pb.JobDefinition, id uuid.UUID, at time.Time) *pb.JobDefinition {
	def := proto.CloneOf(draft)
	def.JobId, def.CreatedAt = id.String(), timestamppb.New(at)
	return def
}

func (jt *jobTx) storeEvidence(step pb.JobStep, c cause) error {
	e := c.event.GetEvidence()
	if e == nil {
		return fault.New(fault.Internal, "evidence of %s is to be stored and there is none", stepText(step))
	}
	p := Proof{CommandNo: c.from.No, SHA256: archive.EvidenceDigest(e), Message: e, At: jt.tx.Now()}
	if err := putProof(jt.tx, jt.row.No, step, &p); err != nil {
		return err
	}
	if told := jt.e.o.OnEvidence; told != nil {
		if err := told(jt.tx, jt.row.No, step); err != nil {
			return err
		}
	}
	return jt.entry(EntryEvidence, c.from.Daemon.No, c.from.No, map[string]any{"step": stepText(step), "sha256": p.SHA256})
}

func (jt *jobTx) alert(a decide.Alert, c cause) error {
	var daemonNo int64
	if p := jt.part(a.Role); p != nil {
		daemonNo = p.DaemonNo
	}
	words := explainCode(a.Code)
	if m := c.detail.GetMessage(); m != "" && c.detail.GetCode() == a.Code {
		words = m
	}
	if a.Kind == archive.AlertLastCopy {
		return jt.alertLastCopy(words)
	}
	return jt.e.o.Daemons.RaiseAlert(jt.tx, a.Kind, daemonNo, jt.row.No, words)
}

// advance moves the job by an event of the state machine (archive 3.4). Conflict: the job's state does not take it.
func (jt *jobTx) advance(ev decide.Event, c cause) error {
	if err := jt.current(); err != nil {
		return err
	}
	j, actions, err := decide.Advance(jt.view, ev)
	if err != nil {
		return err
	}
	return jt.apply(decide.Outcome{Job: j, Actions: actions}, c)
}
