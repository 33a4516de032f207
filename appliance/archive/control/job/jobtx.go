package job

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// jobTx is one job inside one write transaction: its rows, and the view of them that decisions are made from. Whatever a
// method writes is in the rows and in the view when it returns.
type jobTx struct {
	e     *Engine
	tx    *store.Tx // nil in a read transaction
	rtx   store.Reader
	row   Job
	parts []Participant
	cmds  []command.Row // as command.Standing reads them
	peers map[int64]Peer
	hold  time.Time // archive 4.6; zero: none
	view  decide.Job
	stale bool // the view is of before the last change: see current

	ends    []func() error // to be done when the rows are written, in order: further decisions of the same transaction
	touched bool           // the job's key is woken after the commit
	wakes   map[int64]bool // daemons to be woken
}

// change runs a decision about a job in a transaction of its own.
func (e *Engine) change(ctx context.Context, op string, jobNo int64, decide func(*jobTx) error) error {
	return e.update(ctx, op, func(tx *store.Tx) error { return e.with(tx, jobNo, decide) })
}

// with runs a decision about a job in the caller's transaction.
func (e *Engine) with(tx *store.Tx, jobNo int64, decide func(*jobTx) error) error {
	jt, err := e.loadByNo(tx, jobNo)
	if err != nil {
		return err
	}
	defer jt.done()
	return decide(jt)
}

// withEach is with for each job that a query lists.
func (e *Engine) withEach[K any](tx *store.Tx, list func(store.Reader, K) ([]int64, error), key K, decide func(*jobTx) error) error {
	jobs, err := list(tx, key)
	for i := 0; err == nil && i < len(jobs); i++ {
		err = e.with(tx, jobs[i], decide)
	}
	return err
}

// load reads a job for a decision, after which done must be called.
func (e *Engine) load(tx *store.Tx, row Job) (*jobTx, error) {
	jt, err := e.read(tx, row)
	if err == nil {
		jt.tx = tx
	}
	return jt, err
}

func (e *Engine) loadByNo(tx *store.Tx, jobNo int64) (*jobTx, error) {
	row, err := ByNo(tx, jobNo)
	if err != nil {
		return nil, err
	}
	return e.load(tx, row)
}

// read is load for a read transaction.
func (e *Engine) read(tx store.Reader, row Job) (*jobTx, error) {
	jt := &jobTx{e: e, rtx: tx, row: row, peers: map[int64]Peer{}, wakes: map[int64]bool{}}
	var err error
	if jt.parts, err = selectParticipants(tx, row.No); err != nil {
		return nil, err
	}
	for _, p := range jt.parts {
		if err := jt.know(p.DaemonNo); err != nil {
			return nil, err
		}
	}
	for _, no := range []int64{row.SourceNo, row.TargetNo} {
		if no != 0 {
			if err := jt.know(no); err != nil {
				return nil, err
			}
		}
	}
	if jt.hold, err = selectHold(tx); err != nil {
		return nil, err
	}
	return jt, jt.refresh()
}

func (jt *jobTx) know(daemonNo int64) error {
	if _, ok := jt.peers[daemonNo]; ok {
		return nil
	}
	p, err := peerByNo(jt.rtx, daemonNo)
	if err == nil {
		jt.peers[daemonNo] = p
	}
	return err
}

// part returns the participant of a role, nil when there is none.
func (jt *jobTx) part(role pb.ParticipantRole) *Participant {
	for i := range jt.parts {
		if jt.parts[i].Role == role {
			return &jt.parts[i]
		}
	}
	return nil
}

// at returns the participant that a daemon is, nil when it is none.
func (jt *jobTx) at(daemonNo int64) *Participant {
	for i := range jt.parts {
		if jt.parts[i].DaemonNo == daemonNo {
			return &jt.parts[i]
		}
	}
	return nil
}

// cmd returns a command row of the job.
func (jt *jobTx) cmd(id uuid.UUID) (command.Row, error) {
	for _, c := range jt.cmds {
		if c.ID == id {
			return c, nil
		}
	}
	return command.Row{}, fault.New(fault.Internal, "job %s has no command %s", jt.row.ID, id)
}

// current makes the view one of the rows as they are now, where it is not.
func (jt *jobTx) current() error {
	if !jt.stale {
		return nil
	}
	return jt.refresh()
}

// refresh reads the command rows and makes the view anew.
func (jt *jobTx) refresh() (err error) {
	if jt.row.No != 0 {
		if jt.cmds, err = command.Standing(jt.rtx, jt.row.No); err != nil {
			return err
		}
	}
	j, v := &jt.row, decide.Job{}
	v.ID, v.Operation, v.Placeholder, v.Definition = j.ID, j.Operation, j.Placeholder, j.Digest
	v.Cleanup = jt.row.Definition.GetPolicies().GetCleanup()
	v.State, v.Kept, v.Wait, v.Outcome = j.State, j.Kept, j.Wait, j.Outcome
	v.Code = j.Error.GetCode()
	v.Position = decide.Position{Revision: uint64(j.Revision), Sequence: uint64(j.Sequence)}
	v.Completed, v.StepAttempt, v.Failures, v.Allowance = j.Position, uint32(j.Attempt), uint32(j.Failures), uint32(j.Allowance)
	v.Committed, v.Undone, v.EndedByPerson = j.Committed, j.Undone, j.ByPerson
	v.Restore, v.Intent, v.Move = j.Restore, j.Intent, j.Request.EvictAfter
	v.OldCopy = !jt.hold.IsZero()
	if err := jt.lookUp(&v); err != nil {
		return err
	}
	for i := range jt.parts {
		p := &jt.parts[i]
		if p.Role != roleSource && p.Role != roleTarget {
			return fault.New(fault.Internal, "a participant has no role")
		}
		if v.Parties[p.Role-1], err = jt.party(p); err != nil {
			return err
		}
	}
	for _, c := range jt.cmds {
		d, err := jt.decideCommand(c)
		if err != nil {
			return err
		}
		v.Commands = append(v.Commands, d)
	}
	jt.view, jt.stale = v, false
	return nil
}

// lookUp sets what does not follow from the rows of the job: whether its route is ready, and what depends on time, which is
// of control's own clock.
func (jt *jobTx) lookUp(v *decide.Job) error {
	if s := v.Step(); (s == pb.JobStep_JOB_STEP_STAGE || s == pb.JobStep_JOB_STEP_TRANSFER) && jt.row.RouteNo != 0 && jt.row.Definition != nil && !isTerminal(jt.row.State) {
		ready, _, err := jt.e.o.Routes.Ready(jt.rtx, jt.row.RouteNo)
		if v.RouteDown = !ready; err != nil {
			return err
		}
	}
	if jt.row.Operation != pb.JobOperation_JOB_OPERATION_EVICT || jt.row.Definition == nil {
		return nil
	}
	var err error
	if v.SourceRestores, err = peerHas(jt.rtx, jt.row.SourceNo, archive.CapRestore); err != nil {
		return err
	}
	now := jt.rtx.Now()
	v.RetentionOver = !jt.row.RetainUntil.IsZero() && !now.Before(jt.row.RetainUntil) && jt.retentionExtension() == 0
	proofs, err := jt.proofs()
	verified, isVerified := proofs[pb.JobStep_JOB_STEP_VERIFY]
	age := now.Sub(verified.At) // negative by a clock that was set back since
	v.VerifyFresh = isVerified && age >= 0 && age < verifyAge(jt.row.Definition) && !predatesDiskReads(verified.Message.GetVerify()) &&
		(v.Step() != pb.JobStep_JOB_STEP_PURGE || !jt.doubted(verified))
	v.StartsCopy = jt.row.Definition.GetEviction().GetStartCopy() && verified.CommandNo < proofs[pb.JobStep_JOB_STEP_RELEASE].CommandNo
	if err == nil && v.RetentionOver {
		_, v.CopyLent, err = selectBorrower(jt.rtx, jt.row.No, jt.row.TargetNo)
	}
	return err
}

// verifyAge is how long the verification before a RELEASE or a PURGE counts.
func verifyAge(def *pb.JobDefinition) time.Duration {
	if d := def.GetEviction().GetMaxVerifyAge(); d != nil {
		return d.AsDuration()
	}
	return archive.DefaultMaxVerifyAge
}

// retention is how long released content stays.
func retention(def *pb.JobDefinition) time.Duration {
	if d := def.GetPolicies().GetTrashRetention(); d != nil {
		return d.AsDuration()
	}
	return archive.DefaultTrashRetention
}

func (jt *jobTx) party(p *Participant) (decide.Participant, error) {
	peer := jt.peers[p.DaemonNo]
	out := decide.Participant{Role: p.Role, Online: peer.Online,
		Position: decide.Position{Revision: uint64(p.Revision), Sequence: uint64(p.Sequence)}, State: p.State,
		Committed: p.Committed, CommitEvidence: p.CommitDigest, Assigned: p.Assigned,
		Decided: p.Decided != 0 && p.Decided == peer.Generation, Absent: p.Absent, WoundDown: p.WoundDown, Closed: p.Closed,
		Expecting: p.Expecting, Resuming: p.Resuming, Registered: jt.hold.IsZero() || !peer.RegisteredAt.Before(jt.hold)}
	var err error
	out.Reported, err = cursorOf(p.Reported)
	return out, err
}

func (jt *jobTx) decideCommand(c command.Row) (decide.Command, error) {
	out := decide.Command{ID: c.ID, Kind: c.Kind, Step: c.Step, Attempt: c.StepAttempt, Status: decide.Status(c.State),
		EverSent: c.EverSent(), Lease: c.Lease, Payload: c.SHA256, Code: c.Ack.GetError().GetCode(),
		Expected: decide.Position{Revision: c.ExpectedRevision, Sequence: c.ExpectedSequence}}
	if p := jt.at(c.Daemon.No); p != nil {
		out.Role = p.Role
	}
	if c.Kind != archive.ReconcileJob && c.Kind != archive.CloseJob {
		return out, nil
	}
	m, err := c.Command()
	if err != nil {
		return out, err
	}
	if r := m.GetReconcileJob(); r != nil {
		out.Disposition, out.Final = r.GetDisposition(), r.GetAuthoritative().GetState()
		out.Position = decide.Position{Revision: r.GetAuthoritative().GetRevision(),
			Sequence: r.GetAuthoritative().GetLastEventSequence()}
		for _, id := range r.GetRetireCommandIds() {
			out.Retires = append(out.Retires, idOf(id))
		}
	} else {
		out.Final = m.GetCloseJob().GetFinalState()
	}
	return out, nil
}

// cursorOf reads a cursor that was validated, or nil.
func cursorOf(m *pb.JobCursor) (*decide.Cursor, error) {
	if m == nil {
		return nil, nil
	}
	c, err := decide.ParseCursor(m)
	return &c, err
}

// entry adds a line to the job's story.
func (jt *jobTx) entry(event string, daemonNo, commandNo int64, detail map[string]any) error {
	raw, err := json.Marshal(detail)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode an entry of a job's story")
	}
	if detail == nil {
		raw = []byte(`{}`)
	}
	jt.touched = true
	return insertEntry(jt.tx, &Entry{JobNo: jt.row.No, DaemonNo: daemonNo, CommandNo: commandNo, At: jt.tx.Now(), Event: event,
		State: jt.row.State, Detail: raw})
}

// writeRows stores the job and those participants that differ from before.
func (jt *jobTx) writeRows(before []Participant) error {
	if err := updateJob(jt.tx, &jt.row); err != nil {
		return err
	}
	for i := range jt.parts {
		p := &jt.parts[i]
		if slices.Contains(before, *p) {
			continue
		}
		if err := updateParticipant(jt.tx, p); err != nil {
			return err
		}
	}
	jt.touched = true
	return nil
}

// done makes the hints that follow the commit.
func (jt *jobTx) done() {
	e, no, touched := jt.e, jt.row.No, jt.touched
	wakes, timed := jt.wakes, !jt.row.RetryAt.IsZero()
	if !touched && len(wakes) == 0 {
		return
	}
	jt.tx.Hint(func() {
		if timed {
			e.wake()
		}
		if touched {
			e.o.Hub.Wake(archive.JobKey(no))
		}
		for daemonNo := range wakes {
			e.o.Hub.Wake(archive.DaemonKey(daemonNo))
		}
	})
}
