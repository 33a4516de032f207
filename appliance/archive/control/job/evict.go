package job

import (
	"context"
	"encoding/json"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// parent returns the definition of the job that an EVICT rests on, and its commit.
func (jt *jobTx) parent() (*pb.JobDefinition, *pb.CommitEvidence, error) {
	return parentOf(jt.rtx, jt.row.ParentNo)
}

func parentOf(tx store.Reader, no int64) (*pb.JobDefinition, *pb.CommitEvidence, error) {
	row, err := jobByNo(tx, no)
	if err != nil {
		return nil, nil, err
	}
	def, err := parse(row.Definition, &pb.JobDefinition{})
	if err != nil {
		return nil, nil, err
	}
	p, ok, err := selectProof(tx, no, int32(pb.JobStep_JOB_STEP_COMMIT))
	if err != nil {
		return nil, nil, err
	}
	if !ok {
		return nil, nil, fault.New(fault.Conflict, "job %s has no evidence of a commit", row.ID)
	}
	e, err := parse(p.Evidence, &pb.StepEvidence{})
	return def, e.GetCommit(), err
}

// followUp makes the EVICT of a move: a job of its own, with this one as its parent. It has no preview: its preflight plans
// afresh. A transfer that is held after its end and completes a second time gets no second evict.
func (jt *jobTx) followUp() error {
	var req Request
	if err := json.Unmarshal([]byte(jt.row.Request), &req); err != nil {
		return fault.Wrap(fault.Internal, err, "the request of job %s cannot be read", jt.row.ID)
	}
	if !req.EvictAfter || jt.row.Operation != pb.JobOperation_JOB_OPERATION_TRANSFER || jt.row.EvictNo != 0 {
		return nil
	}
	if jt.row.Intent == decide.Stopped {
		return jt.entry(EntryEvictDropped, 0, 0, nil)
	}
	next := Request{Operation: pb.JobOperation_JOB_OPERATION_EVICT, Source: req.Source, Target: req.Target,
		ResourceID: req.ResourceID, Policies: req.Policies, Parent: jt.row.ID, MaxVerifyAge: req.MaxVerifyAge,
		AllowLibraryLinks: req.AllowLibraryLinks, AllowAttributeLoss: req.AllowAttributeLoss, Origin: req.Origin}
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
	return f.startEvict()
}

// startEvict leaves the evict of a move PENDING while its batch is paused.
func (jt *jobTx) startEvict() error {
	hold, err := jt.heldByOrigin()
	if err == nil && hold.Why == "" {
		err = jt.advance(decide.OperatorStart{}, cause{what: "the move continues by evicting the source", by: By{Principal: jt.row.CreatedBy}})
	}
	jt.done()
	return err
}

// StartEvict starts the evict of a move that a pause has left PENDING, unless it is paused again or was cancelled.
func (e *Engine) StartEvict(ctx context.Context, jobNo int64) error {
	return e.update(ctx, "job_start_evict", func(tx *store.Tx) error {
		row, err := jobByNo(tx, jobNo)
		if err != nil || row.State != statePending {
			return err
		}
		jt, err := e.load(tx, row)
		if err != nil {
			return err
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
	return e.update(ctx, "job_expire", func(tx *store.Tx) error {
		row, err := jobByNo(tx, jobNo)
		if err != nil || row.Operation != pb.JobOperation_JOB_OPERATION_EVICT {
			return err
		}
		jt, err := e.load(tx, row)
		if err != nil {
			return err
		}
		for _, c := range jt.cmds {
			if !jt.expired(c) || !c.State.Unanswered() || c.State == command.Parked {
				continue
			}
			if err := e.commands.Supersede(tx, c.No); err != nil {
				return err
			}
			if err := jt.entry(EntryWithdrawn, c.Daemon.No, c.No, map[string]any{"command": c.Kind.String(),
				"note": "the verification before it is too old"}); err != nil {
				return err
			}
			if err := jt.refresh(); err != nil {
				return err
			}
			if err := jt.advance(decide.TimePassed{}, cause{what: "the verification is too old"}); err != nil {
				return err
			}
			break
		}
		jt.done()
		return nil
	})
}
