// Package right ends a stream, a socket or a parked request when the right to it ends.
//
// A transaction that may end a right calls Changing. Whoever serves on the strength of that right holds a Right, waits
// under its Context, and calls Check between reading something and sending it. The database decides: a change only has the
// right proved again, so one that was rolled back, or whose outcome nobody knows, needs no care of its own.
package right

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
)

// Changing says, inside a transaction, that the rights held under the key may end with it. The hint alone would be too
// late: a reader can see the commit, with all that others wrote in it, before its hooks have run.
func Changing(tx interface{ Hint(func()) }, hub *wake.Hub, key any) {
	tx.Hint(hub.Announce(key))
}

// Proof asks the database, never a cache, whether a right holds, and when it expires: the zero time is never. It may be
// called from several goroutines at once.
type Proof func(ctx context.Context) (until time.Time, err error)

var errExpired = fault.New(fault.Unauthenticated, "the key or session has expired")

// Right is a right that is being watched. One that does not expire keeps no goroutine. Safe for concurrent use.
type Right struct {
	clock  clock.Clock
	prove  Proof
	until  time.Time
	watch  *wake.Watch
	ctx    context.Context
	cancel context.CancelCauseFunc
	work   sync.WaitGroup

	held   atomic.Bool   // the first proof has passed
	hints  atomic.Uint64 // that have come
	proved atomic.Uint64 // hints that had come before a proof that passed
	lost   atomic.Pointer[error]
}

// Hold watches the key and then proves the right, so that no change falls in between. The first proof runs alone, on the
// caller's goroutine. The caller must Release the right.
func Hold(ctx context.Context, hub *wake.Hub, clk clock.Clock, key any, prove Proof) (_ *Right, err error) {
	r := &Right{clock: clk, prove: prove}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	r.watch = hub.Notify(key, r.hinted)
	if r.until, err = prove(r.ctx); err == nil {
		r.held.Store(true)
		err = r.Check() // for the hints that came meanwhile
	}
	if err != nil {
		r.Release()
		return nil, err
	}
	if !r.until.IsZero() {
		r.work.Go(r.expire)
	}
	return r, nil
}

// hinted runs under the hub's lock.
func (r *Right) hinted() {
	r.hints.Add(1)
	if r.held.Load() {
		r.work.Go(func() { _ = r.Check() })
	}
}

func (r *Right) expire() {
	timer := r.clock.NewTimer(time.Hour)
	defer timer.Stop()
	for r.Check() == nil {
		timer.ResetAt(r.until)
		select {
		case <-timer.C():
		case <-r.ctx.Done():
			return
		}
	}
}

// Check returns nil when all that was read before the call may be sent. It asks the database only when a change has come
// or is on its way. A right that cannot be proved then is lost, and its holder comes back.
func (r *Right) Check() error {
	if err := r.Lost(); err != nil {
		return err
	}
	if !r.until.IsZero() && !r.clock.Now().Before(r.until) {
		return r.lose(errExpired)
	}
	announced := r.watch.Announced() // first, since the wake turns an announcement into a hint
	hints := r.hints.Load()
	if !announced && hints == r.proved.Load() {
		return nil
	}
	if _, err := r.prove(r.ctx); err != nil {
		return r.lose(err)
	}
	r.proved.Store(hints) // overwriting a higher count costs one more proof and nothing else
	return nil
}

// lose ends the right; the first reason wins.
func (r *Right) lose(why error) error {
	r.lost.CompareAndSwap(nil, &why)
	r.cancel(r.Lost())
	return r.Lost()
}

// Lost is why the right was found to have ended, or nil.
func (r *Right) Lost() error {
	if why := r.lost.Load(); why != nil {
		return *why
	}
	return nil
}

// Context ends with the one given to Hold, with Release, and with the right: then its cause is Lost.
func (r *Right) Context() context.Context { return r.ctx }

// Release stops watching and waits for proofs under way. Safe to call twice.
func (r *Right) Release() {
	r.watch.Stop()
	r.cancel(nil)
	r.work.Wait()
}
