package plain

import (
	"slices"
	"sync"
	"time"

	"signalbox/appliance/archive/backend"
)

const (
	// A tree that was reported stays long enough for its further pages and the start of a job, and one that a job uses for its transfer.
	pinnedForQuery = 10 * time.Minute
	pinnedForJob   = 24 * time.Hour
	// pinnedEntries bounds the memory, beside one more folder of any size. The trees of a folder share most entries, and count once.
	pinnedEntries = 250_000
	pinsPerFolder = 3
)

// pins keeps the trees of folders as they were reported. Losing one costs a new preview at worst.
type pins struct {
	mu   sync.Mutex
	list []pin // the latest last
}

type pin struct {
	snapshot *snapshot
	tree     *backend.Tree
	until    time.Time
}

func (p *pin) is(id string, version backend.Version) bool {
	return p.snapshot.res.id == id && p.tree.Version() == version
}

// add pins a tree in the place of one of the same version.
func (p *pins) add(s *snapshot, tree *backend.Tree, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fresh := pin{s, tree, now.Add(pinnedForQuery)}
	if i := slices.IndexFunc(p.list, func(old pin) bool { return old.is(s.res.id, tree.Version()) }); i >= 0 {
		if p.list[i].until.After(fresh.until) {
			fresh.until = p.list[i].until
		}
		p.list = slices.Delete(p.list, i, i+1)
	}
	p.list = append(p.list, fresh)
	entries, ofFolder := 0, map[string]int{}
	for i, old := range slices.Backward(p.list) {
		id := old.snapshot.res.id
		if ofFolder[id] == 0 && entries > pinnedEntries || ofFolder[id] == pinsPerFolder {
			p.list = slices.Delete(p.list, i, i+1)
			continue
		}
		if ofFolder[id] == 0 {
			entries += len(old.snapshot.files) + len(old.snapshot.others)
		}
		ofFolder[id]++
	}
}

// expire drops the pins whose time is over.
func (p *pins) expire(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = slices.DeleteFunc(p.list, func(old pin) bool { return !now.Before(old.until) })
}

// Pinned implements backend.Folders.
func (b *Backend) Pinned(id string, version backend.Version, use backend.PinUse) *backend.Tree {
	b.pins.mu.Lock()
	defer b.pins.mu.Unlock()
	for i := range b.pins.list {
		p := &b.pins.list[i]
		if !p.is(id, version) {
			continue
		}
		switch use {
		case backend.NeededLater:
			p.until = b.o.Clock.Now().Add(pinnedForJob)
		case backend.LastUse:
			p.until = b.o.Clock.Now().Add(pinnedForQuery)
		}
		return p.tree
	}
	return nil
}
