package daemon

import (
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/store"
)

// minorKinds keep the revision.
var minorKinds = []pb.JobEventKind{pb.JobEventKind_JOB_EVENT_KIND_PROGRESS, pb.JobEventKind_JOB_EVENT_KIND_STALLED,
	pb.JobEventKind_JOB_EVENT_KIND_RESUMED}

// terminalKinds close the lease. Each has its notice.
var terminalKinds = map[pb.JobEventKind]string{pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED: WhatStepDone,
	pb.JobEventKind_JOB_EVENT_KIND_STEP_FAILED: WhatStepFailed, pb.JobEventKind_JOB_EVENT_KIND_STEP_CANCELLED: WhatCancelled,
	pb.JobEventKind_JOB_EVENT_KIND_HELD: WhatHeld}

// emit completes an event with the fields that all kinds have, appends it to the outbox and moves the job's cursor with it; a
// terminal kind closes the lease. row and lease are those of underLease, and are changed and written.
func (d *Daemon) emit(tx *store.Tx, row *JobRow, lease *Lease, e *pb.JobEvent) error {
	row.Sequence++
	if !slices.Contains(minorKinds, e.Kind) {
		row.Revision++
	}
	row.State = valid.EventStates[e.Kind]
	e.EventId, e.JobId, e.CommandId, e.Step = uuid.NewString(), row.ID.String(), lease.CommandID.String(), lease.Step
	e.Sequence, e.ResultingRevision, e.State, e.Committed = row.Sequence, row.Revision, row.State, row.Committed
	e.OccurredAt = timestamppb.New(tx.Now())
	if err := insertEvent(tx, e); err != nil {
		return err
	}
	if e.Kind == pb.JobEventKind_JOB_EVENT_KIND_STEP_STARTED {
		lease.Started = true
	}
	if terminalKinds[e.Kind] != "" {
		lease.State, lease.EndSequence = pb.LeaseState_LEASE_STATE_SETTLED, row.Sequence
	}
	if err := putLease(tx, *lease); err != nil {
		return err
	}
	if err := updateJob(tx, *row); err != nil {
		return err
	}
	tx.Hint(d.outboxChanged)
	return nil
}

// errLeaseGone tells a worker that its lease is not open any more. The runner then looks at the job anew.
var errLeaseGone = errors.New("the lease is not open any more")

// underLease runs a write of a worker, which may write only while its lease is open and the job is not held.
func (d *Daemon) underLease(ctx context.Context, op string, w *work, fn func(*store.Tx, *JobRow, *Lease) error) error {
	return d.update(ctx, op, func(tx *store.Tx) error {
		row, known, err := selectJob(tx, w.row.ID)
		if err != nil {
			return err
		}
		l, _, err := selectLease(tx, w.lease.CommandID)
		if err != nil {
			return err
		}
		if !known || l.State != pb.LeaseState_LEASE_STATE_OPEN || row.State == pb.JobState_JOB_STATE_MANUAL || row.Ended {
			return errLeaseGone
		}
		return fn(tx, &row, &l)
	})
}

// endLease makes the terminal event and closes the lease, in one transaction. cause is for the log.
func (d *Daemon) endLease(ctx context.Context, w *work, end *pb.JobEvent, cause error) error {
	err := d.underLease(ctx, "daemon.step_ended", w, func(tx *store.Tx, row *JobRow, l *Lease) error {
		e := end
		if e.Evidence != nil && archive.Commits(l.Step) {
			if row.Committed {
				row.CommitEvidenceSHA256 = archive.EvidenceDigest(e.Evidence)
			} else {
				e = &pb.JobEvent{Kind: pb.JobEventKind_JOB_EVENT_KIND_STEP_FAILED, Progress: e.Progress,
					Error: valid.Detail(pb.ErrorCode_ERROR_CODE_INTERNAL, "the step ended without its commit record")}
			}
		}
		if err := d.emit(tx, row, l, e); err != nil || l.Kind != LeaseCancel {
			return err
		}
		return settleCancelled(tx, *l)
	})
	if err != nil {
		return err
	}
	d.forget(w.lease.CommandID)
	d.tell(Notice{What: terminalKinds[end.Kind], Job: w.row.ID, Step: w.lease.Step, Command: w.lease.CommandID, Code: end.Error.GetCode(), Err: cause})
	return d.at(EndStored, w.row.ID)
}
