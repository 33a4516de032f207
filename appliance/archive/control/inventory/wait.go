package inventory

import (
	"context"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// awaited returns the channel on which handOver tells of the end of a new request.
func (i *Inventory) awaited(tx *store.Tx, requestNo int64) <-chan Result {
	ended := make(chan Result, 1)
	tx.AfterCommit(func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		i.waiters[requestNo] = ended
	})
	return ended
}

// handOver gives who waits for a request its result once that is committed, which spares reading it back. After any other end,
// or a commit of unknown outcome, the channel is only closed, and the database tells.
func (i *Inventory) handOver(tx *store.Tx, r *Request) {
	no, result, complete := r.No, r.result(), r.State == Complete
	end := func(withResult bool) {
		i.mu.Lock()
		defer i.mu.Unlock()
		ended, ok := i.waiters[no]
		if !ok {
			return
		}
		delete(i.waiters, no)
		if withResult {
			ended <- result
		}
		close(ended)
	}
	tx.AfterCommit(func() { end(complete) })
	tx.InDoubt(func() { end(false) })
}

// await is Wait for a request that was awaited from its beginning.
func (i *Inventory) await(ctx context.Context, requestNo int64, ended <-chan Result) (Result, error) {
	defer loop.Idle(i.o.Clock)()
	select {
	case result, ok := <-ended:
		if ok {
			return result, nil
		}
		return i.Wait(ctx, requestNo)
	case <-ctx.Done():
		return Result{}, notWaitedFor(ctx)
	}
}

// Wait blocks until the request has ended, or ctx has.
func (i *Inventory) Wait(ctx context.Context, requestNo int64) (Result, error) {
	defer loop.Idle(i.o.Clock)()
	w := i.o.Hub.Watch(archive.QueryKey(requestNo))
	defer w.Stop()
	for {
		var r Request
		var d Daemon
		err := i.store.View(ctx, func(tx store.Reader) (err error) {
			ok := false
			if r, ok, err = selectRequest(tx, requestNo); err == nil && !ok {
				return fault.New(fault.NotFound, "the inventory request is no longer kept")
			}
			if err == nil && r.State == Failed {
				d, _, err = daemonByNo(tx, r.DaemonNo)
			}
			return err
		})
		if err != nil {
			return Result{}, err
		}
		switch r.State {
		case Complete:
			return r.result(), nil
		case Failed:
			return Result{}, &QueryError{Daemon: d.Ref.ID, Detail: r.Error}
		}
		select {
		case <-w.C():
		case <-ctx.Done():
			return Result{}, notWaitedFor(ctx)
		}
	}
}

func notWaitedFor(ctx context.Context) error {
	return fault.Wrap(fault.Canceled, context.Cause(ctx), "stopped waiting for the response")
}

func (r *Request) result() Result {
	return Result{RequestNo: r.No, RequestID: r.ID, Epoch: r.Epoch, Revision: r.Revision, Entries: r.Entries, FirstQuery: r.FirstQuery}
}
