package snapshot

import (
	"context"

	"fmt"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/archive/files/beneath"
)

// Result is what a run has done and found.
type Result struct {
	Snapshot *Snapshot // the newest
	Recorded bool      // this run has written it
	// Unread is what the snapshot has in an earlier version, or not at all.
	Unread []Problem
	// Damaged is what the snapshot names and the destination has lost. Evicted files are listed apart.
	Damaged, DamagedEvicted []Problem
	// NotShown is what is backed up, but could not be put into the plain copy.
	NotShown []Problem
	// SetAside has the paths at which another program had changed the plain copy. What it wrote is in SetAsideDir.
	SetAside []string
	// HistoryDamage is the first tree or record that the run had to pass over; nil if there was none.
	HistoryDamage error
}

// Safe reports that the snapshot equals the scan, and has no known damage.
func (r *Result) Safe() bool { return len(r.Unread) == 0 && len(r.Damaged) == 0 }

// TakeOptions are decisions of the user about one run.
type TakeOptions struct {
	// AcceptMounts takes what is mounted now in the place of what the last snapshot has recorded.
	AcceptMounts bool
}

// Take records a state, unless the newest snapshot has it, and repairs the plain copy. If the destination has files before its first
// snapshot, it records those first.
func (b *Backup) Take(ctx context.Context, state State, from Origin, o TakeOptions) (*Result, error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer s.end()
	if err := s.adopt(); err != nil {
		return nil, err
	}
	next := s.successor()
	next.State = state
	if !o.AcceptMounts && s.newest != nil {
		next.State = expectMounts(state, s.newest.Mounts)
	}
	return s.take(next, from, nil)
}

// successor begins the next snapshot as a copy of the newest.
func (s *session) successor() *Snapshot {
	next := &Snapshot{}
	if s.newest != nil {
		*next = *s.newest
	}
	next.Time, next.Replicated = s.now, time.Time{}
	return next
}

// expectMounts makes each mount unreadable that is gone or replaced, so that its files do not count as deleted.
func expectMounts(state State, expected map[string]string) State {
	found := state.Mounts
	state.Mounts = map[string]string{}
	maps.Copy(state.Mounts, found)
	for path, identity := range expected {
		if found[path] != identity {
			state.Mounts[path] = identity
			state.Unread = append(slices.Clip(state.Unread), Problem{Path: path, Cause: MountMissing})
		}
	}
	return state
}

// adopt records the files that lie in the destination, such as a copy by rsync, so that they are neither fetched nor lost.
func (s *session) adopt() error {
	if s.newest != nil {
		return nil
	}
	sc := newScanner(s.ctx, s.root, s.stamps, ScanOptions{Ignore: s.backup.Ignore})
	sc.readBack = s.root.ReadBackOwn(beneath.ManyFiles)
	found, err := sc.run()
	if err != nil || found.Tree == (Hash{}) {
		return err
	}
	maps.Copy(s.forest.made, found.pages)
	first := &Snapshot{Time: s.now, State: State{Tree: found.Tree, Attrs: found.Attrs}}
	if err := s.count(first); err != nil {
		return err
	}
	return s.commit(first)
}

// take completes next and makes it the newest snapshot. The origin has its trees, and those of the evictions evicted.
func (s *session) take(next *Snapshot, from Origin, evicted []Eviction) (*Result, error) {
	if err := s.pullTrees(next, from); err != nil {
		return nil, err
	}
	before, actual, err := s.settle()
	if err != nil {
		return nil, err
	}
	for _, e := range evicted {
		if err := s.fetchEviction(e, from); err != nil {
			return nil, err
		}
	}
	r := &Result{}
	if r.Unread, err = s.fetchContents(next, from); err != nil {
		return nil, err
	}
	if next.Pinned, err = s.pinFor(before.snapshot, next); err != nil {
		return nil, err
	}
	return r, s.conclude(r, next, before, actual)
}

// conclude writes next if it says anything new, and has the plain copy follow.
func (s *session) conclude(r *Result, next *Snapshot, before view, actual Hash) (err error) {
	if r.Recorded = s.newest == nil || !sameState(s.newest, next); r.Recorded {
		if next.UnreadCount == 0 {
			next.CompleteAt = next.Time
		}
		if err = s.count(next); err == nil {
			err = s.commit(next)
		}
	} else if len(s.pages.written) > 0 {
		err = s.makeDurable(nil)
	}
	if err != nil {
		return err
	}
	after, err := s.viewFor(s.newest)
	if err != nil {
		return err
	}
	notShown, err := s.show(before, actual, after)
	if err != nil {
		return err
	}
	r.Snapshot, r.NotShown, r.SetAside = s.newest, notShown.sorted(), s.setAside
	r.HistoryDamage = s.damage
	return s.findDamage(r)
}

func sameState(a, b *Snapshot) bool {
	samePath := func(a, b Problem) bool { return a.Path == b.Path }
	return a.Attrs == b.Attrs && slices.Equal(a.trees(), b.trees()) && a.Pinned == b.Pinned && a.Upstream == b.Upstream &&
		maps.Equal(a.Mounts, b.Mounts) && a.UnreadCount == b.UnreadCount && slices.EqualFunc(a.Unread, b.Unread, samePath)
}

// pullTrees gets the trees of a record, also where ours are damaged, and refuses it unless a scan can have made it.
func (s *session) pullTrees(record *Snapshot, from Origin) error {
	if err := record.Attrs.validate(); err != nil {
		return fmt.Errorf("the directory is invalid: %w", err)
	}
	if err := s.pullTree(record.Tree, from); err != nil {
		return err
	}
	return s.pullTree(record.Corrupt, from)
}

func (s *session) pullTree(tree Hash, from Origin) error {
	if err := s.forest.pull(from, tree, s.pages.put); err != nil {
		return err
	}
	var known Hash
	if s.newest != nil {
		known = s.newest.Tree
	}
	return s.forest.validate(known, tree)
}

// fetchContents gets what next needs. Where it cannot, and where the scan could not read, next gets its parent's version.
func (s *session) fetchContents(next *Snapshot, from Origin) ([]Problem, error) {
	parent := &Snapshot{Attrs: next.Attrs}
	if s.newest != nil {
		parent = s.newest
	}
	unread := problems{}
	for _, p := range next.Unread {
		unread.add(p)
	}
	if _, all := unread[""]; all {
		next.Attrs = parent.Attrs
	}
	tree, err := s.forest.graft("", next.Tree, parent.Tree, unread.paths())
	if err != nil {
		return nil, err
	}
	failed, err := s.fetch(s.forest, from, Hash{}, tree)
	if err != nil {
		return nil, err
	}
	if next.Tree, err = s.forest.graft("", tree, parent.Tree, failed.paths()); err != nil {
		return nil, err
	}
	failedCorrupt, err := s.fetch(s.forest, from, Hash{}, next.Corrupt)
	if err != nil {
		return nil, err
	}
	if next.Corrupt, err = s.forest.graft("", next.Corrupt, Hash{}, failedCorrupt.paths()); err != nil {
		return nil, err
	}
	maps.Copy(unread, failed)
	maps.Copy(unread, failedCorrupt)
	all := unread.sorted()
	next.Unread, next.UnreadCount = all[:min(len(all), maxUnread)], len(all)
	return all, nil
}

// findDamage lists the files of the newest snapshot whose contents are nowhere.
func (s *session) findDamage(r *Result) error {
	damaged, evicted := problems{}, problems{}
	for i, tree := range s.newest.trees() {
		list := damaged
		if i >= len(s.newest.trees())-len(s.newest.Evictions) {
			list = evicted
		}
		if err := s.findMissing(tree, list); err != nil {
			return err
		}
	}
	r.Damaged, r.DamagedEvicted = damaged.sorted(), evicted.sorted()
	return nil
}

func (s *session) findMissing(tree Hash, missing problems) error {
	defer func() { s.forest.tolerate = s.noteDamage }()
	s.forest.tolerate = func(err error) { _ = missing.note("", err) }
	return s.forest.walk(tree, func(path string, e *Entry) error {
		if !e.hasContent() || s.lists(e.Hash) {
			return nil
		}
		_, _, err := s.locate(e.Hash, e.Size)
		return missing.note(path, err)
	})
}
