package inventory

import (
	"context"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// Wait blocks until the request has ended, or ctx has.
func (i *Inventory) Wait(ctx context.Context, requestNo int64) (Result, error) {
	defer loop.Idle(i.o.Clock)()
	w := i.o.Hub.Watch(archive.QueryKey(requestNo))
	defer w.Stop()
	for {
		r, err := store.Get(ctx, i.store, func(tx store.Reader) (Request, error) { return selectRequest(tx, requestNo) })
		if fault.Is(err, fault.NotFound) {
			return Result{}, fault.New(fault.NotFound, "the inventory request is no longer kept")
		}
		if err != nil {
			return Result{}, err
		}
		switch r.State {
		case Complete:
			return Result{RequestNo: r.No, Epoch: r.Epoch, Revision: r.Revision, Entries: r.Entries, FirstQuery: r.FirstQuery}, nil
		case Failed:
			return Result{}, &QueryError{Daemon: r.Daemon.ID, Detail: r.Error}
		}
		select {
		case <-w.C():
		case <-ctx.Done():
			return Result{}, fault.Wrap(fault.Canceled, context.Cause(ctx), "stopped waiting for the response")
		}
	}
}
