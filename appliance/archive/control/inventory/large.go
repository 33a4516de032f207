package inventory

import (
	"context"
	"runtime"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/heap"
)

// LargeTree is the number of entries from which only one preview or comparison at a time loads trees: two of a million entries take
// most of the memory that the server may use.
const LargeTree = 100_000

// TryLarge takes the turn to load large trees, if it is free.
func (i *Inventory) TryLarge() (release func(), ok bool) {
	select {
	case i.large <- struct{}{}:
		return i.holdLarge(), true
	default:
		return nil, false
	}
}

// AwaitLarge waits for that turn.
func (i *Inventory) AwaitLarge(ctx context.Context) (release func(), err error) {
	select {
	case i.large <- struct{}{}:
		return i.holdLarge(), nil
	case <-ctx.Done():
		return nil, fault.Wrap(fault.Canceled, context.Cause(ctx), "stopped waiting for the memory of a large folder")
	}
}

func (i *Inventory) holdLarge() (release func()) {
	loosen := heap.Tighten()
	return func() {
		// The heap may grow to twice what the last collection found, and that one may have counted these trees.
		go func() {
			runtime.GC()
			loosen()
		}()
		<-i.large
	}
}
