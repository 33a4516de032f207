package job

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
	"signalbox/store/precondition"
)

// Bounds of what an operator says.
const (
	maxReason   = 512 // bytes
	maxAttempts = 100
)

// Decision is how a person ends MANUAL.
type Decision string

// The decisions.
const (
	Resume   Decision = "resume"   // go on from control's cursor
	Complete Decision = "complete" // accept the job as completed
	Abandon  Decision = "abandon"  // end it as failed; files stay
)

// StartOptions change what a preview asked for.
type StartOptions struct {
	EvictAfter bool // make the TRANSFER a move
	// Within runs in the transaction that makes the job, before the job has reserved anything. Its error undoes the start.
	// May be nil.
	Within func(tx *store.Tx, jobNo int64) error
}

// Start makes a job of a preview that passed and begins it. Conflict: the preview is not done, did not pass, or was
// started before. The job reserves its content and destination, or waits for the job that has them.
func (e *Engine) Start(ctx context.Context, previewID uuid.UUID, o StartOptions, by By) (id uuid.UUID, err error) {
	err = e.update(ctx, "job_start", func(tx *store.Tx) error {
		p, ok, err := previewByID(tx, previewID)
		switch {
		case err != nil:
			return err
		case !ok:
			return fault.New(fault.NotFound, "no preview %s", previewID)
		case p.JobNo != 0:
			row, err := ByNo(tx, p.JobNo)
			if err != nil {
				return err
			}
			return fault.New(fault.Conflict, "the preview was started before, as job %s", row.ID)
		case p.State == "running":
			return fault.New(fault.Conflict, "the preview is not done")
		case p.State != "passed" || p.Draft == nil:
			return fault.New(fault.Conflict, "the preview did not pass")
		}
		source := p.Draft.GetSource()
		n := newJob{request: p.Request, title: cmp.Or(source.GetIdentity().GetDisplayName(), source.GetResourceId()), by: by.Principal}
		n.request.EvictAfter = n.request.EvictAfter || o.EvictAfter
		if err := n.request.Validate(); err != nil {
			return err
		}
		if err := n.find(tx); err != nil {
			return err
		}
		jt, err := e.create(tx, n)
		if err != nil {
			return err
		}
		if err := takePreview(tx, p.No, jt.row.No); err != nil {
			return err
		}
		if o.Within != nil {
			if err := o.Within(tx, jt.row.No); err != nil {
				return err
			}
		}
		id = jt.row.ID
		defer jt.done()
		return jt.advance(decide.OperatorStart{}, cause{what: "started", by: by})
	})
	return id, err
}

// newJob is a job to be made.
type newJob struct {
	request                      Request
	sourceNo, targetNo, parentNo int64
	routeNo                      int64
	title, by                    string
}

// find looks the names of a request up.
func (n *newJob) find(tx store.Reader) error {
	for _, d := range []struct {
		field string
		id    uuid.UUID
		no    *int64
	}{{"source", n.request.Source, &n.sourceNo}, {"target", n.request.Target, &n.targetNo}} {
		p, ok, err := peerByID(tx, d.id)
		if err != nil {
			return err
		}
		if !ok {
			return fault.Field(d.field, "no daemon %s", d.id)
		}
		*d.no = p.No
	}
	if n.request.Route != uuid.Nil {
		no, ok, err := selectRouteNo(tx, n.request.Route)
		if err != nil {
			return err
		}
		if !ok {
			return fault.Field("route", "no route %s", n.request.Route)
		}
		n.routeNo = no
	}
	if n.request.Parent != uuid.Nil {
		parent, err := find(tx, n.request.Parent)
		if err != nil {
			return err
		}
		if parent.State != stateCompleted || parent.Operation == pb.JobOperation_JOB_OPERATION_EVICT {
			return fault.Field("parent_job", "must be a completed TRANSFER or ADOPT; job %s is %s", parent.ID,
				stateText(parent.State))
		}
		n.parentNo = parent.No
	}
	return nil
}

// create inserts a PENDING job.
func (e *Engine) create(tx *store.Tx, n newJob) (*jobTx, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "make a job id")
	}
	row := Job{ID: id, Operation: n.request.Operation, ParentNo: n.parentNo, SourceNo: n.sourceNo, TargetNo: n.targetNo,
		RouteNo: n.routeNo, Title: archive.Clip(n.title, 512), Request: n.request, State: statePending, Allowance: archive.StepAttempts,
		CreatedBy: n.by, CreatedAt: tx.Now()}
	if err := insertJob(tx, &row); err != nil {
		return nil, err
	}
	jt, err := e.load(tx, row)
	if err != nil {
		return nil, err
	}
	tx.AfterCommit(func() { e.o.Observer.Moved(0, statePending) })
	return jt, jt.entry(EntryCreated, 0, 0, map[string]any{"operation": operationText(row.Operation), "title": row.Title,
		"by": n.by})
}

// Restore has the source of an EVICT put the content back from its trash; the job then ends as CANCELLED. The target is not
// needed for it. Conflict says why there is nothing to put back.
func (e *Engine) Restore(ctx context.Context, id uuid.UUID, reason string, by By) error {
	if len(reason) > maxReason {
		return fault.Field("reason", "must have at most %d bytes", maxReason)
	}
	return e.decision(ctx, id, decide.OperatorRestore{}, cause{what: "an operator requested a restore", reason: reason, by: by})
}

// mayRestore is decide's MayRestore with what the source has announced.
func (jt *jobTx) mayRestore() error {
	if err := jt.view.MayRestore(); err != nil || jt.view.SourceRestores {
		return err
	}
	return fault.New(fault.Conflict, "daemon %s does not offer %s: give it the role of a source again",
		jt.peers[jt.row.SourceNo].Name, archive.CapRestore)
}

// Retry grants attempts: of the step, to a job that has used up its own (WAITING, OPERATOR_HOLD), or of sends, to one whose
// command got no answer (WAITING, COMMAND_UNACKED). 0 attempts means as many as a new job has. A job that is to be tried again
// later (NO_SPACE, RETRY_BACKOFF, BACKEND_UNAVAILABLE) is tried at once; what it has of attempts stays.
func (e *Engine) Retry(ctx context.Context, id uuid.UUID, attempts int, by By) error {
	if attempts == 0 {
		attempts = archive.StepAttempts
	}
	if attempts < 0 || attempts > maxAttempts {
		return fault.Field("attempts", "must be 1 to %d", maxAttempts)
	}
	return e.decision(ctx, id, decide.OperatorGrant{Attempts: uint32(attempts)}, cause{what: "an operator requested a retry",
		grant: uint32(attempts), by: by})
}

// Resolve ends MANUAL by a decision of a person. The reason is kept in the audit log and is required: nobody else will know
// why.
func (e *Engine) Resolve(ctx context.Context, id uuid.UUID, d Decision, reason string, by By) error {
	switch {
	case reason == "":
		return fault.Field("reason", "is required")
	case len(reason) > maxReason:
		return fault.Field("reason", "must have at most %d bytes", maxReason)
	}
	var ev decide.Event
	switch d {
	case Resume:
		ev = decide.OperatorResume{}
	case Complete:
		ev = decide.OperatorAccept{}
	case Abandon:
		ev = decide.OperatorAbandon{}
	default:
		return fault.Field("decision", "must be resume, complete or abandon")
	}
	return e.decision(ctx, id, ev, cause{what: fmt.Sprintf("an operator decided: %s", d), reason: reason, by: by})
}

// decision carries a decision of a person out. What the job's state does not take is refused and changes nothing.
func (e *Engine) decision(ctx context.Context, id uuid.UUID, ev decide.Event, c cause) error {
	return e.update(ctx, "job_decision", func(tx *store.Tx) error {
		jt, err := e.loadAsked(ctx, tx, id)
		if err != nil {
			return err
		}
		defer jt.done()
		wasHeld := jt.row.State == stateManual
		if ev == (decide.OperatorCancel{}) && jt.row.EvictNo != 0 {
			return jt.cancelChained(c)
		}
		if ev == (decide.OperatorRestore{}) {
			if err := jt.mayRestore(); err != nil {
				return err
			}
		}
		if err := jt.advance(ev, c); err != nil {
			return err
		}
		if wasHeld && jt.row.State != stateManual {
			return jt.clearAlerts()
		}
		return nil
	})
}

// loadAsked loads the job that a person names, if the precondition of their request holds.
func (e *Engine) loadAsked(ctx context.Context, tx *store.Tx, id uuid.UUID) (*jobTx, error) {
	if err := precondition.Check(ctx, tx); err != nil {
		return nil, err
	}
	row, err := find(tx, id)
	if err != nil {
		return nil, err
	}
	return e.load(tx, row)
}

// alertsOfEnd closes the alerts of a job that has just ended: nobody has anything more to do about it. Those that its end
// itself is a reason for are raised after. A move whose source copy could not be given up is one until another eviction has.
func (jt *jobTx) alertsOfEnd(was Job) error {
	j := &jt.row
	// A move needs nobody once its source is in the trash, though the eviction stays open for the retention.
	if j.Operation == pb.JobOperation_JOB_OPERATION_EVICT && j.Committed && !was.Committed {
		if err := jt.e.o.Daemons.ClearAlert(jt.tx, archive.AlertMoveUnfinished, j.SourceNo, j.ParentNo); err != nil {
			return err
		}
	}
	if !isTerminal(j.State) || isTerminal(was.State) || j.Placeholder {
		return nil
	}
	if err := jt.clearAlerts(); err != nil {
		return err
	}
	if j.Operation != pb.JobOperation_JOB_OPERATION_EVICT || j.ParentNo == 0 || j.ByPerson && j.State != stateCompleted {
		return nil
	}
	if j.State == stateCompleted {
		return jt.e.o.Daemons.ClearAlert(jt.tx, archive.AlertMoveUnfinished, j.SourceNo, j.ParentNo)
	}
	parent, err := ByNo(jt.tx, j.ParentNo)
	if err != nil || j.State != stateFailed {
		return err
	}
	if !parent.Request.EvictAfter {
		return nil // a person asked for this one, and sees how it ends
	}
	return jt.e.o.Daemons.RaiseAlert(jt.tx, archive.AlertMoveUnfinished, j.SourceNo, j.ParentNo, fmt.Sprintf(
		"%s is copied, but the source was not evicted: job %s failed: %s. Fix that, then run `signalbox jobs evict %s`",
		j.Title, j.ID, strings.TrimSuffix(j.Error.GetMessage(), "."), parent.ID))
}

// clearAlerts closes what the job's hold had raised: a person has looked at it.
func (jt *jobTx) clearAlerts() error {
	for _, kind := range []archive.AlertKind{archive.AlertManual, archive.AlertCommitConflict, archive.AlertStateLost,
		archive.AlertCommandConflict, archive.AlertPlaceholder, archive.AlertUndecided, archive.AlertLastCopy, archive.AlertPurgeWaits} {
		for no := range jt.peers {
			if err := jt.e.o.Daemons.ClearAlert(jt.tx, kind, no, jt.row.No); err != nil {
				return err
			}
		}
		if err := jt.e.o.Daemons.ClearAlert(jt.tx, kind, 0, jt.row.No); err != nil {
			return err
		}
	}
	return nil
}
