package job

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/term"
	"signalbox/store"
)

// Detail is everything that control knows of one job.
type Detail struct {
	Listed
	Error        *pb.ErrorDetail // why it failed, waits or is held; nil: nothing
	Preview      uuid.UUID       // uuid.Nil: none
	UndoJob      uuid.UUID       // of a refresh: the job that undoes or has undone it
	Participants []Side
	Steps        []Step
	Commands     []Sent // oldest first
	Reservations []Reservation
	Alerts       []registry.Alert // open ones
	Explanation  Explanation
	Offers       []Offer
	CancelEffect string // a sentence about a cancel whose effect the state does not show; "" for none
}

// Side is one participant.
type Side struct {
	Participant
	Peer Peer
}

// StepState is how far a step is.
type StepState string

// The states of a step.
const (
	StepDone    StepState = "done"
	StepActive  StepState = "active"
	StepPending StepState = "pending"
)

// Step is one step of the plan.
type Step struct {
	Step     pb.JobStep
	Weight   uint32 // ‰ of the job
	State    StepState
	Role     pb.ParticipantRole // who executes it
	Daemon   string             // its name
	Attempts int                // ExecuteStep commands so far
	Evidence *Proof             // nil: not completed
}

// Sent is one command with its attempts.
type Sent struct {
	command.Row
	Deliveries []command.Delivery
	Held       string // why it is not sent now; empty: it is, or nothing is to be sent
}

// Show returns one job.
func (e *Engine) Show(ctx context.Context, id uuid.UUID) (Detail, error) {
	d, err := store.Get(ctx, e.o.Store, func(tx store.Reader) (Detail, error) { return e.DetailIn(tx, id) })
	if err != nil {
		return d, err
	}
	d.Alerts, err = e.o.Daemons.Alerts(ctx, registry.AlertFilter{JobNo: d.No})
	return d, err
}

// DetailIn is Show in the caller's transaction, without the alerts.
func (e *Engine) DetailIn(tx store.Reader, id uuid.UUID) (d Detail, err error) {
	row, err := find(tx, id)
	if err != nil {
		return d, err
	}
	if d.Listed, err = e.listed(tx, row); err != nil {
		return d, err
	}
	jt, err := e.read(tx, row)
	if err != nil {
		return d, err
	}
	if d.PurgeHold.Code == "" && (row.State >= stateWaiting || row.Failures > 0) {
		d.Error = row.Error // a job that goes on shows its last failure only while that counts against the step
	}
	preview, _, err := previewOfJob(tx, row.No)
	if d.Preview = preview.ID; err != nil {
		return d, err
	}
	for _, p := range jt.parts {
		d.Participants = append(d.Participants, Side{Participant: p, Peer: jt.peers[p.DaemonNo]})
	}
	if d.Steps, err = jt.steps(); err != nil {
		return d, err
	}
	cmds, err := command.OfJob(tx, row.No)
	if err != nil {
		return d, err
	}
	for _, c := range cmds {
		s := Sent{Row: c}
		if s.Deliveries, err = command.SelectDeliveries(tx, c.No); err != nil {
			return d, err
		}
		if c.State == command.Pending || c.State == command.Sent {
			if s.Held, err = jt.held(c); err != nil {
				return d, err
			}
		}
		d.Commands = append(d.Commands, s)
	}
	if d.Reservations, err = selectReservations(tx, row.No); err != nil {
		return d, err
	}
	if d.UndoJob, err = selectUndoJob(tx, row.No); err != nil {
		return d, err
	}
	d.Offers, d.CancelEffect = jt.offers(d), jt.cancelEffect(&d.Listed)
	d.Explanation, err = jt.explain(d)
	return d, err
}

// steps lists the plan with what has become of it.
func (jt *jobTx) steps() ([]Step, error) {
	proofs, err := selectProofs(jt.rtx, jt.row.No)
	if err != nil {
		return nil, err
	}
	var out []Step
	for i, planned := range archive.Plan(jt.row.Operation) {
		s := Step{Step: planned.Step, Weight: planned.Weight, State: StepPending, Role: archive.Executor(planned.Step)}
		switch {
		case s.Step == pb.JobStep_JOB_STEP_PURGE && jt.row.Restore != decide.NoRestore:
			s.Step = pb.JobStep_JOB_STEP_RESTORE
			if jt.row.Restore == decide.Restored {
				s.State = StepDone
			} else if !isTerminal(jt.row.State) {
				s.State = StepActive
			}
		case i < jt.row.Position:
			s.State = StepDone
		case i == jt.row.Position && jt.row.Definition != nil && !isTerminal(jt.row.State):
			s.State = StepActive
		}
		if no := jt.daemonOf(s.Role); no != 0 && s.Role != roleNone {
			s.Daemon = jt.peers[no].Name
		}
		for _, c := range jt.cmds {
			if c.Kind == archive.ExecuteStep && c.Step == s.Step {
				s.Attempts++
			}
		}
		if p, ok := proofs[s.Step]; ok {
			s.Evidence = &p
		}
		out = append(out, s)
	}
	return out, nil
}

// Explanation is a job in plain words.
type Explanation struct {
	Summary    string   // one sentence
	Sentences  []string // reasons, most important first
	WaitsFor   string   // who or what must act next: "daemon nas", "time", "a person", "nothing"
	NextAction string   // what an operator can do, or what happens by itself
	Marked     Marked
}

// Marked are the texts of an explanation for a reader that has words of its own.
type Marked struct {
	Summary    term.Sentence   `json:"summary"`
	Sentences  []term.Sentence `json:"sentences"`
	NextAction term.Sentence   `json:"next_action"`
}
