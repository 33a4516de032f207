package snapshot

import (
	"cmp"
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
	// CacheWarning says why the files that were read again, as for an eviction, may not have come from a disk; "" if they did.
	CacheWarning string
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
	if err := s.pullState(state, from); err != nil {
		return nil, err
	}
	next := s.successor()
	if next.State = state; s.newest != nil {
		if !o.AcceptMounts {
			next.State = expectMounts(state, s.newest.Mounts)
		}
		if err := s.forest.inherit(&next.State, s.newest.State); err != nil {
			return nil, err
		}
	}
	before, actual, err := s.settle()
	if err != nil {
		return nil, err
	}
	r := &Result{}
	if r.Unread, err = s.fetchContents(next, from); err != nil {
		return nil, err
	}
	if len(r.Unread) == 0 {
		next.CompleteAt = next.Time
	}
	if next.Pinned, err = s.pinFor(before.snapshot, next); err != nil {
		return nil, err
	}
	return r, s.conclude(r, next, before, actual)
}

// inherit gives a state its parent's version of what could not be read, and of the files that still have the bytes that a scrub had
// found corrupt. The source knows those only until their ctimes move.
func (f *forest) inherit(state *State, parent State) error {
	earlier, corrupt := pathSet{}, pathSet{}
	for _, p := range state.Unread {
		earlier.add(p.Path)
	}
	if earlier[""] {
		state.Attrs = parent.Attrs
	}
	err := f.walk(parent.Corrupt, func(path string, was *Entry) error {
		if was.isDir() {
			return nil
		}
		is, err := f.lookup(state.Tree, path)
		if earlier.covers(path) || is != nil && is.Hash == was.Hash && is.Mtime().Equal(was.Mtime()) {
			earlier.add(path)
			corrupt.add(path)
		}
		return err
	})
	if err == nil {
		state.Corrupt, err = f.graft("", state.Corrupt, parent.Corrupt, corrupt)
	}
	if err == nil {
		state.Tree, err = f.graft("", state.Tree, parent.Tree, earlier)
	}
	return err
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
	return s.commit(&Snapshot{Time: s.now, State: State{Tree: found.Tree, Attrs: found.Attrs}})
}

// conclude writes next if it says anything new, and has the plain copy follow.
func (s *session) conclude(r *Result, next *Snapshot, before view, actual Hash) (err error) {
	if r.Recorded = s.newest == nil || !sameState(s.newest, next); r.Recorded {
		err = s.commit(next)
	} else if len(s.pages.written) > 0 {
		err = s.makeDurable(nil)
	}
	if err != nil {
		return err
	}
	after, err := s.viewOf(s.newest)
	if err != nil {
		return err
	}
	notShown, err := s.show(before, actual, after)
	if err != nil {
		return err
	}
	r.Snapshot, r.NotShown, r.SetAside = s.newest, notShown.sorted(), s.setAside
	if r.HistoryDamage = s.damage; s.readBack != nil {
		r.CacheWarning = s.readBack.Warning()
	}
	return s.findDamage(r)
}

func sameState(a, b *Snapshot) bool {
	samePath := func(a, b Problem) bool { return a.Path == b.Path }
	return a.Attrs == b.Attrs && slices.Equal(a.trees(), b.trees()) && a.Pinned == b.Pinned && a.Upstream == b.Upstream &&
		maps.Equal(a.Mounts, b.Mounts) && a.UnreadCount == b.UnreadCount && slices.EqualFunc(a.Unread, b.Unread, samePath)
}

// pullState gets the trees of a state, also where ours are damaged, and refuses it unless a scan can have made it.
func (s *session) pullState(state State, from Origin) error {
	if err := state.Attrs.validate(); err != nil {
		return fmt.Errorf("the directory is invalid: %w", err)
	}
	if err := s.pullTree(state.Tree, from); err != nil {
		return err
	}
	return s.pullTree(state.Corrupt, from)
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

// fetchContents gets what next needs. Where it cannot, next gets its parent's version. It returns all that next has not read.
func (s *session) fetchContents(next *Snapshot, from Origin) ([]Problem, error) {
	if disk, err := s.root.Probe(s.ctx); err == nil && s.storesAll(disk) {
		s.stage(next.Tree)
	}
	unread, err := s.fetch(s.forest, from, next.Tree)
	if err != nil {
		return nil, err
	}
	if next.Tree, err = s.forest.graft("", next.Tree, cmp.Or(s.newest, &Snapshot{}).Tree, unread.paths()); err != nil {
		return nil, err
	}
	s.stagedTree = next.Tree
	failedCorrupt, err := s.fetch(s.forest, from, next.Corrupt)
	if err != nil {
		return nil, err
	}
	if next.Corrupt, err = s.forest.graft("", next.Corrupt, Hash{}, failedCorrupt.paths()); err != nil {
		return nil, err
	}
	maps.Copy(unread, failedCorrupt)
	for _, p := range next.Unread {
		unread[p.Path] = p
	}
	all := unread.sorted()
	next.Unread, next.UnreadCount = all[:min(len(all), maxUnread)], len(all)
	return all, nil
}

// findDamage lists the files of the newest snapshot whose contents are nowhere.
func (s *session) findDamage(r *Result) (err error) {
	if r.Damaged, err = s.findMissing(s.newest.Tree, s.newest.Corrupt); err == nil {
		r.DamagedEvicted, err = s.findMissing(s.newest.evictedTrees()...)
	}
	return err
}

func (s *session) findMissing(trees ...Hash) ([]Problem, error) {
	missing := problems{}
	f := s.forest.with(func(err error) { _ = missing.note("", err) })
	for _, tree := range trees {
		err := f.walk(tree, func(path string, e *Entry) error {
			if !e.hasContent() || s.lists(e.Hash) {
				return nil
			}
			_, _, err := s.locate(e.Hash, e.Size)
			return missing.note(path, err)
		})
		if err != nil {
			return nil, err
		}
	}
	return missing.sorted(), nil
}
