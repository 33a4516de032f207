package daemon

import (
	"context"
	"errors"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// performUndo cleans up after a CancelJob and ends it with STEP_CANCELLED, or HELD when a person must look. A retryable
// failure is tried again.
func (d *Daemon) performUndo(ctx context.Context, w *work) error {
	err := guarded(func() error { return d.o.Steps.Undo(ctx, d.job(w), w.cancel.GetCleanup()) })
	if ctx.Err() != nil {
		return nil
	}
	end := &pb.JobEvent{Kind: pb.JobEventKind_JOB_EVENT_KIND_STEP_CANCELLED}
	if err == nil {
		if end.Error, err = leftInPlace(ctx, d.job(w).Journal); err != nil {
			return err
		}
	} else {
		end.Kind = pb.JobEventKind_JOB_EVENT_KIND_HELD
		end.Error, _ = detailOf(err)
		if errors.As(err, new(*StepError)) && end.Error.GetRetryable() {
			d.tell(Notice{What: WhatCleanup, Job: w.row.ID, Command: w.lease.CommandID, Code: end.Error.GetCode(), Err: err})
			return err
		}
	}
	return d.endLease(ctx, w, end, err)
}

// performClose removes the job's own files after CloseJob. It is repeated, also by later processes, until it is done.
func (d *Daemon) performClose(ctx context.Context, w *work) error {
	err := guarded(func() error { return d.o.Steps.Close(ctx, d.job(w)) })
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		detail, _ := detailOf(err)
		d.tell(Notice{What: WhatCleanup, Job: w.row.ID, Code: detail.GetCode(), Err: err})
		return err
	}
	return d.update(ctx, "daemon.closed", func(tx *store.Tx) error {
		row, ok, err := selectJob(tx, w.row.ID)
		if err != nil || !ok {
			return err
		}
		row.Closing = false
		return updateJob(tx, row)
	})
}
