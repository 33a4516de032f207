package daemon

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// performStep runs one leased step from STEP_STARTED to its terminal event, unless the try gives way to another.
func (d *Daemon) performStep(ctx context.Context, w *work, try try) error {
	release, err := d.slot(ctx, w)
	if err != nil {
		return err
	}
	defer release()
	defer d.giveWay(w.execute.GetStep())()
	resumed, made, err := d.begin(ctx, w)
	if err != nil {
		return err
	}
	m := newMeter(d, w, made)
	t := &Task{Job: d.job(w), CommandID: w.lease.CommandID, Execute: w.execute, Resumed: resumed, Progress: m.report,
		Way: try.way, Limit: try.limit, Confirmed: d.confirmation(w),
		Commit: func(ctx context.Context, r CommitRecord) error { return d.commit(ctx, w, r) }}
	var measured sync.WaitGroup
	measuring, stop := context.WithCancel(ctx)
	measured.Go(func() { m.run(measuring) })
	var evidence *pb.StepEvidence
	err = guarded(func() (err error) {
		evidence, err = d.o.Steps.Run(ctx, t)
		return err
	})
	stop()
	measured.Wait()
	if ctx.Err() != nil || errors.Is(err, errLeaseGone) {
		return nil // the lease is not ours any more, or the next process runs the step again
	}
	if err != nil && try.givesWay != nil && try.givesWay(ctx, m.last(), err) {
		return nil
	}
	if err == nil {
		err = checkEvidence(w.execute.GetStep(), evidence)
	}
	if err == nil {
		return d.endLease(ctx, w, &pb.JobEvent{Kind: pb.JobEventKind_JOB_EVENT_KIND_STEP_COMPLETED, Evidence: evidence, Progress: completed(w, m.last())}, nil)
	}
	err = d.stateFull(err)
	detail, held := detailOf(err)
	end := &pb.JobEvent{Kind: pb.JobEventKind_JOB_EVENT_KIND_STEP_FAILED, Error: detail, Progress: m.last()}
	if held {
		end.Kind = pb.JobEventKind_JOB_EVENT_KIND_HELD
	}
	return d.endLease(ctx, w, end, err)
}

// stateFull makes a wait for space of a write that the daemon's own database refused. Other errors stay as they are.
func (d *Daemon) stateFull(err error) error {
	if errors.As(err, new(*StepError)) || errors.As(err, new(*Held)) || !fault.Is(err, fault.Unavailable) {
		return err
	}
	return &StepError{Err: err, Detail: valid.Detail(pb.ErrorCode_ERROR_CODE_NO_SPACE, d.makeRoom())}
}

func (d *Daemon) makeRoom() string {
	return fmt.Sprintf("daemon %s could not write its database: the disk of its data_dir is full or busy; free some space there, and its "+
		"jobs continue automatically", d.o.Name)
}

// begin makes STEP_STARTED unless an earlier call did; then it returns the last progress of that one.
func (d *Daemon) begin(ctx context.Context, w *work) (resumed bool, made *pb.Progress, err error) {
	err = d.underLease(ctx, "daemon.step_started", w, func(tx *store.Tx, row *JobRow, l *Lease) error {
		if resumed = l.Started; resumed {
			last, _, err := lastEvent(tx, l.CommandID, minorKinds...)
			made = last.Event.GetProgress()
			return err
		}
		return d.emit(tx, row, l, &pb.JobEvent{Kind: pb.JobEventKind_JOB_EVENT_KIND_STEP_STARTED})
	})
	if err == nil && !resumed {
		d.tell(Notice{What: WhatStepStarted, Job: w.row.ID, Step: w.lease.Step, Command: w.lease.CommandID})
	}
	return resumed, made, err
}

// checkEvidence holds the worker to the step it was given.
func checkEvidence(step pb.JobStep, e *pb.StepEvidence) error {
	if of := valid.EvidenceStep(e); of != step {
		return fmt.Errorf("step %s ended with evidence of %s", step, of)
	}
	return nil
}

// confirmation is Task.Confirmed. A PURGE rests on what control saw at the target just before it sent the command. One that
// has waited since, for this machine's clock, its turn or its disk, fails: control looks again and sends another.
func (d *Daemon) confirmation(w *work) func(context.Context) error {
	last := w.accepted
	return func(ctx context.Context) error {
		if err := d.awaitConfirmed(ctx, w.lease); err != nil || w.lease.Step != pb.JobStep_JOB_STEP_PURGE {
			return err
		}
		now := d.o.Clock.Now().Round(0) // the date: the monotonic clock stands still while a machine sleeps
		if now.Sub(last).Abs() > archive.PurgeDelay {
			return &StepError{Detail: valid.Detail(pb.ErrorCode_ERROR_CODE_TIMEOUT, "the purge had to wait; it continues when the "+
				"target's copy is verified again")}
		}
		last = now
		return nil
	}
}

// awaitConfirmed blocks until control has confirmed the lease: to this process for COMMIT, over the present connection for
// RELEASE and PURGE (archive 3.5, 3.6). Other steps do nothing irreversible and need no confirmation.
func (d *Daemon) awaitConfirmed(ctx context.Context, l Lease) error {
	if !archive.Irreversible(l.Step) {
		return ctx.Err()
	}
	watch := d.hub.Watch(confirmKey(l.CommandID))
	defer watch.Stop()
	for {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		d.mu.Lock()
		by, ok := d.confirmed[l.CommandID]
		present := by == d.session
		d.mu.Unlock()
		if ok && (present || l.Step == pb.JobStep_JOB_STEP_COMMIT) {
			return nil
		}
		select {
		case <-watch.C():
		case <-ctx.Done():
		}
	}
}

// forget drops the confirmation of a lease that has ended.
func (d *Daemon) forget(lease uuid.UUID) {
	d.mu.Lock()
	delete(d.confirmed, lease)
	d.mu.Unlock()
}

// maxAction bounds the worker's own part of a commit record.
const maxAction = 64 << 10

// commit writes the commit record and the commit flag, only while the lease is open (archive 3.5, 3.7).
func (d *Daemon) commit(ctx context.Context, w *work, r CommitRecord) error {
	if !archive.Commits(w.lease.Step) || r.Step != w.lease.Step || len(r.Action) > maxAction || r.CommitID == uuid.Nil {
		return fmt.Errorf("commit record of %s under a lease of %s, action of %d bytes", r.Step, w.lease.Step, len(r.Action))
	}
	if err := d.awaitConfirmed(ctx, w.lease); err != nil {
		return err
	}
	err := d.underLease(ctx, "daemon.commit_record", w, func(tx *store.Tx, row *JobRow, _ *Lease) error {
		found, err := selectCommitRecord(tx, row.ID)
		if err != nil {
			return err
		}
		if found != nil {
			if !found.equal(r) {
				return &Held{Detail: valid.Detail(pb.ErrorCode_ERROR_CODE_COMMIT_CONFLICT, "the job has another commit record")}
			}
			return nil
		}
		if err := putCommitRecord(tx, row.ID, r); err != nil {
			return err
		}
		row.Committed = true
		return updateJob(tx, *row)
	})
	if err != nil {
		return err
	}
	return d.at(CommitRecorded, w.row.ID)
}

func (r *CommitRecord) equal(o CommitRecord) bool {
	return r.CommitID == o.CommitID && r.Step == o.Step && r.VerifyEvidenceSHA256 == o.VerifyEvidenceSHA256 && string(r.Action) == string(o.Action)
}
