package plain

import (
	"slices"
	"sync"
	"time"

	"signalbox/appliance/archive/backend"
)

const (
	pinnedFor = 10 * time.Minute
	// pinnedEntries bounds the memory, beside one more folder of any size.
	pinnedEntries = 250_000
)

// pins keeps the tree of each folder as it was last reported, so that its further pages fit the first one.
type pins struct {
	mu   sync.Mutex
	list []pin // the latest last
}

type pin struct {
	id    string
	tree  *backend.Tree
	until time.Time
}

func (p *pins) add(id string, tree *backend.Tree, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = slices.DeleteFunc(p.list, func(old pin) bool { return old.id == id })
	p.list = append(p.list, pin{id, tree, now.Add(pinnedFor)})
	oldest, entries := len(p.list), 0
	for oldest > 0 && entries <= pinnedEntries {
		oldest--
		entries += p.list[oldest].tree.Len()
	}
	p.list = slices.Delete(p.list, 0, oldest)
}

// expire drops the pins whose time is over.
func (p *pins) expire(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = slices.DeleteFunc(p.list, func(old pin) bool { return !now.Before(old.until) })
}

// Pinned implements backend.Folders.
func (b *Backend) Pinned(id string, version backend.Version) *backend.Tree {
	b.pins.mu.Lock()
	defer b.pins.mu.Unlock()
	for _, p := range b.pins.list {
		if p.id == id && p.tree.Version() == version {
			return p.tree
		}
	}
	return nil
}
