package daemon

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// Retries of clean-up and of steps whose result could not be stored.
var retryBackoff = loop.Backoff{Initial: 5 * time.Second, Cap: 5 * time.Minute}

// kick has the job looked at: what its state and leases ask for is done.
func (d *Daemon) kick(job uuid.UUID) {
	keep(d, d.runners, job, func(ctx context.Context, failures int) (done bool, pause time.Duration, err error) {
		w, err := d.nextWork(ctx, job)
		if err == nil && w != nil {
			err = d.perform(ctx, w)
		}
		if err == nil || errors.Is(err, errLeaseGone) || ctx.Err() != nil {
			return w == nil && err == nil, 0, nil
		}
		// Nothing is lost: the journal and the lease stay, and the work finds its place again.
		if fault.Is(err, fault.Unavailable) { // no event can be stored, so only the log can say it
			d.tell(Notice{What: WhatStore, Job: job, Err: err})
		}
		return false, retryBackoff.Jittered(failures, d.o.Random()), err
	})
}

// work is what a job has to do now.
type work struct {
	row      JobRow
	lease    Lease
	accepted time.Time // when the lease was
	// execute is set for a step, cancel for a clean-up after CancelJob; neither is for one after CloseJob.
	execute *pb.ExecuteStepCommand
	cancel  *pb.CancelJobCommand
	route   *RouteRow
	record  *CommitRecord
}

// nextWork reads what the job asks for; nil when it asks for nothing.
func (d *Daemon) nextWork(ctx context.Context, job uuid.UUID) (*work, error) {
	var w *work
	err := d.o.Store.View(ctx, func(tx store.Reader) error {
		w = nil
		row, ok, err := selectJob(tx, job)
		if err != nil || !ok {
			return err
		}
		w = &work{row: row}
		if row.Ended {
			if !row.Closing {
				w = nil
				return nil
			}
			return w.findRoute(tx)
		}
		if ok, err = w.findLease(tx); err != nil || !ok {
			w = nil
			return err
		}
		if w.record, err = selectCommitRecord(tx, job); err != nil {
			return err
		}
		return w.findRoute(tx)
	})
	return w, err
}

// findLease finds the open lease that the job's state gives work to.
func (w *work) findLease(tx store.Reader) (bool, error) {
	leases, err := jobLeases(tx, w.row.ID)
	if err != nil {
		return false, err
	}
	for _, l := range leases {
		if l.State != pb.LeaseState_LEASE_STATE_OPEN {
			continue
		}
		wanted := l.Kind == LeaseStep && (w.row.State == pb.JobState_JOB_STATE_RUNNING || w.row.State == pb.JobState_JOB_STATE_STALLED) ||
			l.Kind == LeaseCancel && w.row.State == pb.JobState_JOB_STATE_CANCELLING
		if !wanted {
			continue
		}
		c, ok, err := selectCommand(tx, l.CommandID)
		if err != nil || !ok {
			return false, err
		}
		var m pb.Command
		if err := proto.Unmarshal(c.Payload, &m); err != nil {
			return false, fmt.Errorf("command %s: %w", l.CommandID, err)
		}
		w.lease, w.accepted, w.execute, w.cancel = l, c.DecidedAt, m.GetExecuteStep(), m.GetCancelJob()
		return true, nil
	}
	return false, nil
}

func (w *work) findRoute(tx store.Reader) error {
	id, err := uuid.Parse(w.row.Definition.GetRouteId())
	if err != nil {
		return nil
	}
	r, ok, err := selectRoute(tx, id, w.row.Role)
	if err == nil && ok && r.State != pb.RouteState_ROUTE_STATE_REMOVED {
		w.route = &r
	}
	return err
}

// perform does the work. A returned error means: try again later.
func (d *Daemon) perform(ctx context.Context, w *work) error {
	switch {
	case w.execute.GetStep() == pb.JobStep_JOB_STEP_TRANSFER && w.route != nil:
		return d.performTransfer(ctx, w)
	case w.execute != nil:
		return d.performStep(ctx, w, try{})
	case w.cancel != nil:
		return d.performUndo(ctx, w)
	default:
		return d.performClose(ctx, w)
	}
}

// job builds what a worker knows of its job.
func (d *Daemon) job(w *work) *Job {
	j := &Job{ID: w.row.ID, ClientID: d.id.ClientID, Definition: w.row.Definition, Digest: w.row.Digest, Role: w.row.Role,
		Committed: w.row.Committed, Record: w.record, Journal: &journal{d: d, job: w.row.ID}}
	if w.route != nil {
		j.Route = w.route.Route
	}
	j.JournalOf = func(id uuid.UUID) Journal { return &journal{d: d, job: id} }
	j.Evidence = func(ctx context.Context, step pb.JobStep) (*pb.StepEvidence, error) {
		return store.Get(ctx, d.o.Store, func(tx store.Reader) (*pb.StepEvidence, error) { return stepEvidence(tx, w.row.ID, step) })
	}
	return j
}

// otherWorkers bounds all steps together that have no places of their own, and PURGE as many again.
const otherWorkers = 4

// slot waits for a place among the workers of the step: TRANSFER and VERIFY have their own for each root, and PURGE has its
// own, for it may wait long for the end of a retention.
func (d *Daemon) slot(ctx context.Context, w *work) (release func(), err error) {
	key, n := "", otherWorkers
	switch w.execute.GetStep() {
	case pb.JobStep_JOB_STEP_TRANSFER:
		key, n = "transfer\x00"+d.job(w).Route.GetTarget().GetRootId(), d.o.Workers.TransfersPerRoot
	case pb.JobStep_JOB_STEP_VERIFY:
		key, n = "verify\x00"+w.row.Definition.GetDestination().GetContentRootId(), d.o.Workers.VerifiesPerRoot
	case pb.JobStep_JOB_STEP_PURGE:
		key = "purge"
	}
	d.mu.Lock()
	c := d.slots[key]
	if c == nil {
		c = make(chan struct{}, n)
		d.slots[key] = c
	}
	d.mu.Unlock()
	select {
	case c <- struct{}{}:
		return func() { <-c }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// guarded calls fn and turns a panic into an error with INTERNAL.
func guarded(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return fn()
}

// detailOf turns a worker's error into what STEP_FAILED and HELD carry. held tells HELD.
func detailOf(err error) (detail *pb.ErrorDetail, held bool) {
	var step *StepError
	var hold *Held
	switch {
	case errors.As(err, &hold):
		held, detail = true, hold.Detail
	case errors.As(err, &step):
		detail = step.Detail
	}
	if detail.GetCode() == pb.ErrorCode_ERROR_CODE_UNSPECIFIED {
		return valid.Detail(pb.ErrorCode_ERROR_CODE_INTERNAL, "an unexpected failure; the daemon's log has the cause"), held
	}
	return detail, held
}
