//go:build linux

package work

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
)

// Fetch is TRANSFER over one carrier, without the choice among ways.
func (w *Worker) Fetch(ctx context.Context, t *daemon.Task, c Carrier) (*pb.StepEvidence, error) {
	e, err := w.fetch(ctx, t, c, nil)
	return e, outcome(err)
}
