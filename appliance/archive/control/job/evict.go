package job

import (
	"context"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// ParentOf returns the definition of the job that an EVICT rests on, and its commit.
func ParentOf(tx store.Reader, no int64) (*pb.JobDefinition, *pb.CommitEvidence, error) {
	row, err := ByNo(tx, no)
	if err != nil {
		return nil, nil, err
	}
	proofs, err := selectProofs(tx, no)
	p, ok := proofs[pb.JobStep_JOB_STEP_COMMIT]
	if err == nil && !ok {
		err = fault.New(fault.Conflict, "job %s has no evidence of a commit", row.ID)
	}
	return row.Definition, p.Message.GetCommit(), err
}

// followUp makes the EVICT of a move: a job of its own, with this one as its parent. It has no preview: its preflight plans
// afresh. A transfer that is held after its end and completes a second time gets no second evict.
func (jt *jobTx) followUp() error {
	req := jt.row.Request
	if !req.EvictAfter || jt.row.Operation != pb.JobOperation_JOB_OPERATION_TRANSFER || jt.row.EvictNo != 0 {
		return nil
	}
	if jt.row.Intent == decide.Stopped {
		return jt.entry(EntryEvictDropped, 0, 0, nil)
	}
	next := req.Eviction(jt.row.ID)
	f, err := jt.e.create(jt.tx, newJob{request: next, sourceNo: jt.row.SourceNo, targetNo: jt.row.TargetNo, parentNo: jt.row.No,
		title: jt.row.Title, by: jt.row.CreatedBy})
	if err != nil {
		return err
	}
	if err := jt.entry(EntryMove, 0, 0, map[string]any{"evict_job": f.row.ID}); err != nil {
		return err
	}
	jt.row.EvictNo = f.row.No
	if err := updateJob(jt.tx, &jt.row); err != nil {
		return err
	}
	defer f.done()
	return f.startEvict()
}

// startEvict leaves the evict of a move PENDING while its batch is paused.
func (jt *jobTx) startEvict() error {
	hold, err := jt.heldByOrigin()
	if err == nil && hold.Why == "" {
		err = jt.advance(decide.OperatorStart{}, cause{what: "the move continues by evicting the source", by: By{Principal: jt.row.CreatedBy}})
	}
	return err
}

// StartEvict starts the evict of a move that a pause has left PENDING, unless it is paused again or was cancelled.
func (e *Engine) StartEvict(ctx context.Context, jobNo int64) error {
	return e.change(ctx, "job_start_evict", jobNo, func(jt *jobTx) error {
		if jt.row.State != statePending {
			return nil
		}
		return jt.startEvict()
	})
}

// expired reports whether a command gives something up on a proof that has become too old. A RELEASE past its commit point
// only rolls forward; a PURGE is issued at the moment of its proof.
func (jt *jobTx) expired(c command.Row) bool {
	switch c.Step {
	case pb.JobStep_JOB_STEP_RELEASE:
		return !jt.view.VerifyFresh && !jt.row.Committed
	case pb.JobStep_JOB_STEP_PURGE:
		return jt.rtx.Now().Sub(c.IssuedAt).Abs() > archive.PurgeDelay
	}
	return false
}

// expire takes an unanswered command back that has expired; the job proves the target's copy again (archive 10.2).
func (e *Engine) expire(ctx context.Context, jobNo int64) error {
	return e.change(ctx, "job_expire", jobNo, func(jt *jobTx) error {
		i := slices.IndexFunc(jt.cmds, func(c command.Row) bool { return jt.expired(c) && c.State.Unanswered() && c.State != command.Parked })
		if i < 0 {
			return nil
		}
		if err := jt.onCommand(jt.cmds[i].ID, EntryWithdrawn, "the verification before it is too old", e.o.Commands.Supersede); err != nil {
			return err
		}
		jt.stale = true
		return jt.advance(decide.TimePassed{}, cause{what: "the verification is too old"})
	})
}
