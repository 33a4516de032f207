package daemonhost

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/daemon/work"
)

// diskSteps is the worker for disks that come and go.
type diskSteps struct {
	*work.Worker
	host *Host
}

// Run implements daemon.Steps.
func (s diskSteps) Run(ctx context.Context, t *daemon.Task) (e *pb.StepEvidence, err error) {
	err = s.onDisks(ctx, func() (err error) {
		e, err = s.Worker.Run(ctx, t)
		return err
	})
	return e, err
}

// Undo implements daemon.Steps.
func (s diskSteps) Undo(ctx context.Context, job *daemon.Job, cleanup pb.CleanupPolicy) error {
	return s.onDisks(ctx, func() error { return s.Worker.Undo(ctx, job, cleanup) })
}

// Close implements daemon.Steps.
func (s diskSteps) Close(ctx context.Context, job *daemon.Job) error {
	return s.onDisks(ctx, func() error { return s.Worker.Close(ctx, job) })
}

// onDisks keeps the disks mounted while do runs. A failure while one is away says nothing about the job, so it is not reported: the
// work waits until the engine starts anew, and then resumes from its journal as after a power failure.
func (s diskSteps) onDisks(ctx context.Context, do func() error) error {
	err := func() error {
		defer s.host.roots.pin()()
		return do()
	}()
	if err == nil || ctx.Err() != nil || !s.host.noticeAway() {
		return err
	}
	<-ctx.Done()
	return context.Cause(ctx)
}
