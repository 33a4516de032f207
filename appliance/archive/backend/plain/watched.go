package plain

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
)

// watchedFor bounds how long a change that a watch misses stays unknown.
const watchedFor = 24 * time.Hour

// watched is a listing with the watch that began before it.
type watched struct {
	mu      sync.Mutex
	watch   *beneath.Watch // nil: there is no such listing
	listing backend.Listing
	since   time.Duration // by Clock.Elapsed
}

// ListRoutinely implements backend.Watcher, so that the disk of a destination can sleep. Other roots are walked each time: their
// owners write through memory maps and hard links, and a missed edit would pass for backed up.
func (b *Backend) ListRoutinely(ctx context.Context, list func(context.Context) (*backend.Listing, error)) (*backend.Listing, error) {
	if !b.o.OnlyCopies || b.o.Metainfo != nil || b.o.Library != nil {
		return list(ctx)
	}
	w := &b.watched
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watch != nil && b.stillHolds(w) {
		b.pins.expire(b.o.Clock.Now())
		return new(w.listing), nil
	}
	if w.watch != nil {
		w.watch.Close()
		w.watch = nil
	}
	var dirs []*beneath.Root
	for _, r := range b.o.Roots {
		dirs = append(dirs, r.Dir)
	}
	since := b.o.Clock.Elapsed()
	watch, err := beneath.NewWatch(ctx, dirs...)
	if err != nil {
		return list(ctx)
	}
	listing, err := list(ctx)
	if err != nil || slices.ContainsFunc(listing.Resources, unsettled) {
		watch.Close()
		return listing, err
	}
	w.watch, w.listing, w.since = watch, *listing, since
	w.listing.Former = nil // it is empty, and callers add to it
	return listing, nil
}

// unsettled reports a resource that may be listed otherwise later although none of its files changes.
func unsettled(m *archivepb.ResourceSummary) bool {
	return m.GetBackendState() != archivepb.BackendState_BACKEND_STATE_NOT_MANAGED || m.GetContentRevision() == "" || m.GetUncarriedCount() > 0
}

// stillHolds also gives way to any other listing that has found what the watch has missed.
func (b *Backend) stillHolds(w *watched) bool {
	if b.o.Clock.Elapsed()-w.since >= watchedFor || w.watch.Changed() || b.verifyRoots() != nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.memo) == len(w.listing.Resources) && !slices.ContainsFunc(w.listing.Resources, func(m *archivepb.ResourceSummary) bool {
		latest := b.memo[m.GetResource().GetResourceId()]
		return !latest.known || !proto.Equal(latest.message, m)
	})
}
