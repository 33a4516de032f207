package job

import (
	"context"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// A refresh has ended by the time somebody wants it undone, so the undo is a job of its own. It is an ADOPT, because it needs only
// the target and ends with a verified copy there.

// IsRefresh reports a refresh that is not a repair.
func (j *Job) IsRefresh() bool {
	return j.Request.Refresh && j.Request.Mend == ""
}

// mayUndo says why the job cannot be undone; nil if it can. undoJob is as in Detail.
func (j *Job) mayUndo(undoJob uuid.UUID) error {
	switch {
	case !j.IsRefresh():
		return fault.New(fault.Conflict, "the job is not a refresh")
	case undoJob != uuid.Nil:
		return fault.New(fault.Conflict, "job %s has already undone this refresh, or is undoing it", undoJob)
	case !isTerminal(j.State):
		return fault.New(fault.Conflict, "the refresh has not ended: `signalbox jobs cancel %s` rolls it back", j.ID)
	case j.State != stateCompleted || j.Definition == nil:
		return fault.New(fault.Conflict, "only a completed refresh can be undone, and this one is %s", stateText(j.State))
	}
	return nil
}

// UndoRefresh starts, and returns, the job that restores a copy to its state before a refresh. That also undoes the later
// refreshes of the copy. Conflict says why it cannot.
func (e *Engine) UndoRefresh(ctx context.Context, id uuid.UUID, reason string, by By) (undo uuid.UUID, err error) {
	if len(reason) > maxReason {
		return undo, fault.Field("reason", "must have at most %d bytes", maxReason)
	}
	err = e.update(ctx, "job_undo", func(tx *store.Tx) error {
		refresh, err := e.loadAsked(ctx, tx, id)
		if err != nil {
			return err
		}
		n := newJob{title: refresh.row.Title, by: by.Principal}
		if n.request, err = refresh.undoRequest(); err != nil {
			return err
		}
		if err := n.find(tx); err != nil {
			return err
		}
		jt, err := e.create(tx, n)
		if err != nil {
			return err
		}
		if err := setUndoJob(tx, n.request.Undoes, jt.row.No); err != nil {
			return err
		}
		c := cause{what: "an operator requested a restore", reason: reason, by: by}
		if err := refresh.record(string(decide.RestoreAsked), c); err != nil {
			return err
		}
		if err := jt.advance(decide.OperatorStart{}, c); err != nil {
			return err
		}
		jt.done()
		undo = jt.row.ID
		return nil
	})
	return undo, err
}

// undoRequest checks that the refresh can be undone now, and describes the job that does it.
func (jt *jobTx) undoRequest() (r Request, err error) {
	undoJob, err := selectUndoJob(jt.rtx, jt.row.No)
	if err != nil {
		return r, err
	}
	if err := jt.row.mayUndo(undoJob); err != nil {
		return r, err
	}
	target := jt.peers[jt.row.TargetNo]
	resource := jt.row.Definition.GetTree().GetRefresh().GetResourceId()
	// Waiting would not do: a running refresh is missing from the list below, and an eviction would purge its trash first.
	holder, err := selectHolder(jt.rtx, Reservation{DaemonNo: target.No, Kind: reserveResource, Name: resource})
	if err != nil {
		return r, err
	}
	if holder != 0 {
		other, err := ByNo(jt.rtx, holder)
		if err != nil {
			return r, err
		}
		return r, fault.New(fault.Conflict, "job %s is using the copy: let it end, or cancel or restore it first", other.ID)
	}
	r = Request{Operation: pb.JobOperation_JOB_OPERATION_ADOPT, Source: target.ID, Target: target.ID, ResourceID: resource,
		Destination: jt.row.Definition.GetDestination()}
	r.Undoes, err = selectRefreshesSince(jt.rtx, &jt.row, resource)
	return r, err
}

// explainUndo links a refresh and the job that has undone it.
func (jt *jobTx) explainUndo(x *telling, d Detail) {
	if d.UndoJob != uuid.Nil {
		x.say("This refresh is undone by job %s.", d.UndoJob.String())
	}
	undone := d.Request.Undoes
	if len(undone) == 0 || jt.row.State != stateCompleted {
		return
	}
	x.say("It has undone %s, back to before job %s.", human.Plural(len(undone), "refresh", "refreshes"), undone[0].String())
	for _, s := range d.Steps {
		if s.Evidence != nil && s.Evidence.Message.GetMaterialize().GetWarning() != "" {
			x.say("Warning: %s.", s.Evidence.Message.GetMaterialize().GetWarning())
		}
	}
}
