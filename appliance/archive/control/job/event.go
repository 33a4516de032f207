package job

import (
	"cmp"
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/store"
)

// Event takes an event that arrived on the link and was validated by field (archive 2.8). An ack is to be sent; a
// nil one means that the event was dropped, set aside or refused, and that there is nothing to say now. Stale: the link no
// longer owns its daemon, and nothing was changed.
func (e *Engine) Event(ctx context.Context, link archive.Link, m *pb.JobEvent) (ack *pb.JobEventAck, err error) {
	var verdict decide.Verdict
	err = e.update(ctx, "job_event", func(tx *store.Tx) error {
		ack, verdict = nil, decide.Verdict{Ruling: decide.Drop, Reason: "unknown job"}
		if err := e.o.Daemons.Fence(tx, link); err != nil {
			return err
		}
		row, ok, err := jobByID(tx, idOf(m.GetJobId()))
		if err != nil || !ok {
			return err
		}
		jt, err := e.load(tx, row)
		if err != nil {
			return err
		}
		if jt.at(link.Daemon.No) == nil {
			verdict.Reason = "no participant"
			return nil
		}
		if verdict, err = jt.arrived(link, m); err != nil {
			return err
		}
		if verdict.Ruling == decide.Accept || verdict.Ruling == decide.Repeat {
			ack = jt.eventAck()
		}
		jt.done()
		return nil
	})
	if err != nil {
		return nil, err
	}
	e.count(verdict, m)
	return ack, nil
}

func (e *Engine) count(v decide.Verdict, m *pb.JobEvent) {
	switch v.Ruling {
	case decide.Accept:
		e.o.Observer.Accepted(m.GetKind())
	case decide.Repeat:
		e.o.Observer.Repeated()
	case decide.Aside:
		e.o.Observer.SetAside()
	case decide.Drop:
		e.o.Observer.Dropped(v.Reason)
	case decide.Refuse, decide.Clash:
		e.o.Observer.Refused(v.Code)
	}
}

// eventAck is what control has stored of the job.
func (jt *jobTx) eventAck() *pb.JobEventAck {
	return &pb.JobEventAck{JobId: jt.row.ID.String(), PersistedThrough: uint64(jt.row.Sequence), Revision: uint64(jt.row.Revision)}
}

// arrived judges an event of a participant and does what the judgement says.
func (jt *jobTx) arrived(link archive.Link, m *pb.JobEvent) (decide.Verdict, error) {
	if err := jt.current(); err != nil {
		return decide.Verdict{}, err
	}
	p := jt.at(link.Daemon.No)
	a := decide.Arrival{Role: p.Role, Message: m, ID: idOf(m.GetEventId()), Command: idOf(m.GetCommandId())}
	var err error
	if a.ByID, err = eventByID(jt.tx, a.ID); err != nil {
		return decide.Verdict{}, err
	}
	if m.GetSequence() <= uint64(jt.row.Sequence) {
		if a.BySeq, err = eventAt(jt.tx, jt.row.No, m.GetSequence()); err != nil {
			return decide.Verdict{}, err
		}
		if a.BySeq == nil && a.ByID == nil && isProgress(m.GetKind()) {
			// Its row was trimmed: only those of progress ever are, and only after they were acknowledged.
			a.BySeq, a.ByID = m, m
		}
	}
	asides, err := selectAsides(jt.tx, jt.row.No, p.DaemonNo)
	if err != nil {
		return decide.Verdict{}, err
	}
	a.Aside = len(asides)
	if m.GetEvidence() != nil {
		if err := jt.readRecord(); err != nil {
			return decide.Verdict{}, err
		}
	}
	v := decide.Judge(&jt.view, a)
	switch v.Ruling {
	case decide.Accept:
		return v, jt.happened(p, m)
	case decide.Aside:
		return v, jt.setAside(link, asides, m)
	case decide.Refuse, decide.Clash:
		return v, jt.refused(p, m, v)
	}
	return v, nil
}

// readRecord adds to the view what evidence is held against. Few decisions need it, so refresh does not read it.
func (jt *jobTx) readRecord() error {
	proofs, err := jt.proofs()
	jt.view.Record = decide.Record{Definition: jt.row.Definition, Staged: proofs[pb.JobStep_JOB_STEP_STAGE].Message.GetStage(),
		Verified: proofs[pb.JobStep_JOB_STEP_VERIFY].Message}
	return err
}

func isProgress(k pb.JobEventKind) bool {
	return k == pb.JobEventKind_JOB_EVENT_KIND_PROGRESS || k == pb.JobEventKind_JOB_EVENT_KIND_STALLED ||
		k == pb.JobEventKind_JOB_EVENT_KIND_RESUMED
}

// happened stores an accepted event and what follows from it.
func (jt *jobTx) happened(p *Participant, m *pb.JobEvent) error {
	if err := jt.current(); err != nil {
		return err
	}
	row, err := jt.cmd(idOf(m.GetCommandId()))
	if err != nil {
		return err
	}
	if err := insertEvent(jt.tx, p, row.No, m); err != nil {
		return err
	}
	if keep := jt.e.o.KeepProgress; m.GetSequence()%uint64(max(keep/8, 1)) == 0 {
		if err := trimEvents(jt.tx, jt.row.No, p.DaemonNo, keep); err != nil {
			return err
		}
	}
	before := jt.progressed(m)
	if m.GetKind() == pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED {
		jt.foresee(m.GetStep())
	}
	if m.GetKind() != pb.JobEventKind_JOB_EVENT_KIND_PROGRESS {
		if err := jt.tellEvent(p, row.No, m); err != nil {
			return err
		}
	}
	if notify := jt.e.o.OnFailure; notify != nil && m.GetError() != nil {
		if err := notify(jt.tx, jt.row.No, m.GetStep(), m.GetError()); err != nil {
			return err
		}
	}
	ev, err := decide.EventOf(p.Role, m, before)
	if err != nil {
		return err
	}
	c := cause{what: kindText(m.GetKind()), detail: m.GetError(), event: m, from: row}
	if s := stepText(m.GetStep()); m.GetStep() != 0 {
		c.what = s + ": " + c.what
	}
	return jt.advance(ev, c)
}

// foresee sets what the view says of time for the decision about a step that is just completed: its evidence is of now.
func (jt *jobTx) foresee(step pb.JobStep) {
	switch step {
	case pb.JobStep_JOB_STEP_VERIFY:
		jt.view.VerifyFresh, jt.view.StartsCopy = verifyAge(jt.row.Definition) > 0, false
	case pb.JobStep_JOB_STEP_RELEASE:
		jt.row.RetainUntil = jt.tx.Now().Add(retention(jt.row.Definition))
		jt.view.RetentionOver, jt.view.StartsCopy = retention(jt.row.Definition) <= 0, jt.row.Definition.GetEviction().GetStartCopy()
	}
}

// progressed keeps the counters of an event and returns those before it; the displayed overall progress never goes below
// the completed steps.
func (jt *jobTx) progressed(m *pb.JobEvent) (before *pb.Progress) {
	before, next := cmp.Or(jt.row.Progress, &pb.Progress{}), m.GetProgress()
	if next == nil {
		return before
	}
	jt.row.Progress = next
	if archive.Moved(before, next) {
		jt.row.MovedAt = jt.tx.Now()
	}
	fraction := next.GetFractionComplete()
	if m.GetStep() == pb.JobStep_JOB_STEP_VERIFY && jt.view.Step() == pb.JobStep_JOB_STEP_PURGE && !isProgress(m.GetKind()) {
		fraction = 0 // the reading before the PURGE has ended, and the step itself is still to come
	}
	jt.row.Permille = int(archive.OverallPermille(jt.row.Operation, jt.row.Position, fraction))
	return before
}

func (jt *jobTx) tellEvent(p *Participant, commandNo int64, m *pb.JobEvent) error {
	detail := map[string]any{"event": kindText(m.GetKind()), "sequence": m.GetSequence()}
	if m.GetStep() != 0 {
		detail["step"] = stepText(m.GetStep())
	}
	if m.GetCommitted() {
		detail["committed"] = true
	}
	if err := m.GetError(); err != nil {
		detail["error"] = errorEntry(err)
	}
	if at := m.GetOccurredAt(); at != nil {
		detail["daemon_time"] = at.AsTime().Format(time.RFC3339)
	}
	return jt.entry(EntryStep, p.DaemonNo, commandNo, detail)
}

// setAside keeps an event until its command is acknowledged; a repetition takes no second row.
func (jt *jobTx) setAside(link archive.Link, asides []Aside, m *pb.JobEvent) error {
	if slices.ContainsFunc(asides, func(a Aside) bool { return a.Message.GetSequence() == m.GetSequence() }) {
		return nil
	}
	return insertAside(jt.tx, jt.row.No, link, m)
}

// takeAside judges the events that waited for the acknowledgement of a command. The daemon learns of what was stored by a
// plain ack.
func (jt *jobTx) takeAside(id [16]byte) error {
	row, err := jt.cmd(id)
	if err != nil {
		return err
	}
	p := jt.at(row.Daemon.No)
	asides, err := selectAsides(jt.tx, jt.row.No, p.DaemonNo)
	if err != nil || len(asides) == 0 {
		return err
	}
	if err := dropAsides(jt.tx, jt.row.No, p.DaemonNo); err != nil {
		return err
	}
	stored := false
	for _, a := range asides {
		peer := jt.peers[p.DaemonNo]
		if a.Generation != peer.Generation {
			continue // of a connection that is gone: the daemon sends it again
		}
		m := a.Message
		link := archive.Link{Daemon: archive.DaemonRef{No: peer.No, ID: peer.ID}, Generation: peer.Generation}
		v, err := jt.arrived(link, m)
		if err != nil {
			return err
		}
		jt.tx.AfterCommit(func() { jt.e.count(v, m) })
		stored = stored || v.Ruling == decide.Accept
	}
	if stored {
		jt.ack(decide.Ack{Role: p.Role, Through: uint64(jt.row.Sequence)})
	}
	return nil
}

// refused has the daemon reconciled after an event that breaks a rule, and holds the job after one that contradicts the record.
func (jt *jobTx) refused(p *Participant, m *pb.JobEvent, v decide.Verdict) error {
	if err := jt.entry(EntryRefused, p.DaemonNo, 0, map[string]any{"event": kindText(m.GetKind()), "sequence": m.GetSequence(),
		"command": m.GetCommandId(), "code": codeText(v.Code), "because": v.Reason}); err != nil {
		return err
	}
	if v.Ruling == decide.Clash {
		return jt.contradicted(p.Role, v.Code, v.Reason)
	}
	detail := failure(v.Code, "an event was refused: "+v.Reason)
	return jt.advance(decide.EventRefused{Role: p.Role, Command: idOf(m.GetCommandId()), Code: v.Code},
		cause{what: detail.Message, detail: detail})
}

// contradicted holds the job for a person.
func (jt *jobTx) contradicted(role pb.ParticipantRole, code pb.ErrorCode, reason string) error {
	return jt.advance(decide.ConflictSeen{Role: role, Code: code}, cause{what: reason, detail: failure(code, reason)})
}
