package inventory

import (
	"context"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// Start ends what the process before left open: its connections are gone, and so are those who waited. Requests that
// nobody waits for begin anew. Call it before the first daemon may register.
func (i *Inventory) Start(ctx context.Context) error {
	return i.store.Update(ctx, "inventory restart", func(tx *store.Tx) error {
		open, err := openRequests(tx, 0)
		if err != nil {
			return err
		}
		return i.interrupt(tx, open, transient(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "the server was restarted before the response was complete"))
	})
}

// dueKey is woken when a request has a new time-out.
type dueKey struct{}

// expectBy stores the request, which times out after d unless something is heard of it.
func (i *Inventory) expectBy(tx *store.Tx, r *Request, d time.Duration) error {
	r.DueAt = tx.Now().Add(d)
	tx.Hint(func() { i.o.Hub.Wake(dueKey{}) })
	return updateRequest(tx, r)
}

// Run times answers out until ctx ends: one timer for all of them.
func (i *Inventory) Run(ctx context.Context) error {
	w := i.o.Hub.Watch(dueKey{})
	defer w.Stop()
	loop.Loop{Clock: i.o.Clock, Hint: w.C(), Turn: i.timeOut, Pause: ChunkIdle,
		Trouble: func(err error) { i.o.Observer.Trouble("time out of an inventory query", err) }}.Run(ctx)
	return nil
}

// timeOut discards the answers whose next part did not come in time, and returns when to look again.
func (i *Inventory) timeOut(ctx context.Context, _ bool) (next time.Time, err error) {
	next, err = store.Get(ctx, i.store, firstDue)
	if err != nil || next.IsZero() || next.After(i.o.Clock.Now()) {
		return next, err
	}
	return next, i.store.Update(ctx, "inventory time-out", func(tx *store.Tx) error {
		late, err := lateRequests(tx)
		for _, r := range late {
			message := "no response within " + FirstChunk.String()
			if r.Chunks > 0 {
				message = "the next part of the response did not arrive within " + ChunkIdle.String()
			}
			if err := i.fail(tx, &r, transient(pb.ErrorCode_ERROR_CODE_TIMEOUT, message)); err != nil {
				return err
			}
		}
		return err
	})
}

// Retention of what nobody needs any more.
const (
	keepRequests = 7 * 24 * time.Hour
	keepLooks    = time.Hour
	pruneSlice   = 50
)

// Prune deletes ended requests after a week, those for the storage after an hour, with their commands, and absent resources
// that no active job refers to, in slices of small transactions. It returns how many rows went. Requests for the storage go
// early because every job that waits for space makes one each minute, for as long as the disk stays full, and each replaces
// what the one before has told.
func (i *Inventory) Prune(ctx context.Context) (int, error) {
	return sliced.Update(ctx, i.o.Upkeep, "prune inventory", 1, func(tx *store.Tx) (int, error) {
		absent, err := pruneAbsent(tx, pruneSlice)
		if err != nil {
			return 0, err
		}
		requests, err := pruneRequests(tx, tx.Now().Add(-keepRequests).UnixMicro(), pruneSlice)
		if err != nil {
			return 0, err
		}
		looks, err := pruneLooks(tx, tx.Now().Add(-keepLooks).UnixMicro(), pruneSlice)
		return int(absent + requests + looks), err
	})
}
