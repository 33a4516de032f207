// Package sliced runs retention and other long sweeps in slices of one short transaction each, so that none of them holds
// up the writer or a shutdown.
package sliced

import (
	"context"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// Count is a number of rows.
type Count interface{ int | int64 }

// Slice does a bounded piece of work. It returns how many rows it changed and whether another call may find more.
type Slice[N Count] func(context.Context) (n N, more bool, err error)

// Run calls slice until there is no more, it fails, or ctx ends, which is fault.Canceled. The total counts the slices that
// succeeded, also beside an error.
func Run[N Count](ctx context.Context, slice Slice[N]) (total N, err error) {
	for ctx.Err() == nil {
		n, more, err := slice(ctx)
		if err != nil {
			return total, err
		}
		if total += n; !more {
			return total, nil
		}
	}
	return total, fault.Wrap(fault.Canceled, context.Cause(ctx), "stopped between two slices")
}

// Update is Run for a write that is repeated, a transaction each time, until it changes fewer rows than full.
func Update[N Count](ctx context.Context, lane store.Lane, op string, full N, write func(*store.Tx) (N, error)) (N, error) {
	return Run(ctx, func(ctx context.Context) (n N, more bool, err error) {
		err = lane.Update(ctx, op, func(tx *store.Tx) (err error) {
			n, err = write(tx)
			return err
		})
		return n, n >= full, err
	})
}

// Walk is Run for a write that goes through a table by row number, a transaction each time. It begins after 0 and ends when
// next is 0.
func Walk(ctx context.Context, lane store.Lane, op string, write func(tx *store.Tx, after int64) (n int, next int64, err error)) (int, error) {
	var next int64
	return Run(ctx, func(ctx context.Context) (n int, more bool, err error) {
		after := next
		err = lane.Update(ctx, op, func(tx *store.Tx) (err error) {
			n, next, err = write(tx, after)
			return err
		})
		return n, next != 0, err
	})
}

const (
	pauseFactor = 9
	minPause    = 10 * time.Millisecond
)

// Paced is Run with pauses between the slices, so that these take at most a tenth of the time.
func Paced[N Count](ctx context.Context, c clock.Clock, slice Slice[N]) (N, error) {
	return Run(ctx, func(ctx context.Context) (N, bool, error) {
		begun := c.Elapsed()
		n, more, err := slice(ctx)
		if more && err == nil {
			loop.Sleep(ctx, c, max(pauseFactor*(c.Elapsed()-begun), minPause))
		}
		return n, more, err
	})
}

// Each passes all that find returns to do, at most limit in one transaction. It looks on a snapshot first, so it writes nothing
// while there is nothing to do. do must take its item out of what find returns.
func Each[T any](ctx context.Context, lane store.Lane, op string, limit int, find func(tx store.Reader, limit int) ([]T, error),
	do func(*store.Tx, T) error) (int, error) {
	isDue := func(tx store.Reader) (bool, error) {
		found, err := find(tx, 1)
		return len(found) > 0, err
	}
	return Run(ctx, func(ctx context.Context) (int, bool, error) {
		n, err := IfDue(ctx, lane, op, isDue, func(tx *store.Tx) (int, error) {
			found, err := find(tx, limit)
			for i := 0; err == nil && i < len(found); i++ {
				err = do(tx, found[i])
			}
			return len(found), err
		})
		return n, n >= limit, err
	})
}

// IfDue is one write, unless a snapshot shows that there is nothing to do.
func IfDue(ctx context.Context, lane store.Lane, op string, isDue func(store.Reader) (bool, error), write func(*store.Tx) (int, error)) (n int, err error) {
	due, err := store.Get(ctx, lane, isDue)
	if err != nil || !due {
		return 0, err
	}
	err = lane.Update(ctx, op, func(tx *store.Tx) (err error) {
		n, err = write(tx)
		return err
	})
	return n, err
}
