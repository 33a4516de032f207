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
	// SetAside has the paths at which another program had changed the plain copy. What it wrote is kept, and never expires.
	SetAside []string
	// HistoryDamage is the first tree or record that the run had to pass over; nil if there was none.
	HistoryDamage error
}

// TakeOptions are decisions of the user about one run.
type TakeOptions struct {
	// AcceptMounts takes what is mounted now in the place of what the last snapshot has recorded.
	AcceptMounts bool
	// Outside reports a path that the run does not cover. It keeps what the last snapshot has there; nil: there is none.
	Outside func(path string, isDir bool) bool
	// Evicted become evictions before the state applies, unless their IDs are known. Nothing is read for them.
	Evicted []Evicted
	// Forget has the IDs of evictions that end. Their files that the source lacks count as deleted from then on.
	Forget []string
}

// Take records a state, unless the newest snapshot has it, and repairs the plain copy. If the destination has files before its first
// snapshot, it records those first.
func (b *Backup) Take(ctx context.Context, state State, from Origin, o TakeOptions) (*Result, error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer s.end()
	s.outside = o.Outside
	if err := s.pullState(state, from); err != nil {
		return nil, err
	}
	if err := s.adopt(state.Tree); err != nil {
		return nil, err
	}
	next := s.successor()
	if next.State, err = s.complete(state, next.State, o.AcceptMounts); err != nil {
		return nil, err
	}
	before, actual, err := s.settle()
	if err != nil {
		return nil, err
	}
	if err := s.updateEvictions(next, before.snapshot, o); err != nil {
		return nil, err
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
	next.Time, next.Replicated, next.Unpinned = s.now, time.Time{}, 0
	return next
}

// complete adds to a state what its scan has not covered or could not read. A mount that is gone or replaced is unreadable, so that
// its files do not count as deleted. The disk of the directory itself is for the caller to guard.
func (s *session) complete(state, parent State, acceptMounts bool) (_ State, err error) {
	found := state.Mounts
	state.Mounts, state.Unread = map[string]string{}, slices.Clone(state.Unread)
	maps.Copy(state.Mounts, found)
	for path, identity := range parent.Mounts {
		if path != "" && found[path] != identity && (!acceptMounts || s.isOutside(path)) {
			state.Mounts[path] = identity
			state.Unread = append(state.Unread, Problem{Path: path, Cause: MountMissing})
		}
	}
	if s.outside != nil {
		if state.Tree, err = s.forest.carry("", state.Tree, parent.Tree, s.outside); err == nil {
			state.Corrupt, err = s.forest.carry("", state.Corrupt, parent.Corrupt, s.outside)
		}
	}
	if err == nil && s.newest != nil {
		err = s.forest.inherit(&state, parent)
	}
	return state, err
}

// isOutside is for a path of unknown kind. In doubt it is covered, so that its problem is reported.
func (s *session) isOutside(path string) bool {
	for isDir := false; s.outside != nil && path != ""; path, _ = split(path) {
		if s.outside(path, true) && s.outside(path, isDir) {
			return true
		}
		isDir = true
	}
	return false
}

// adopt records the files that lie in the destination, such as a copy by rsync, so that they are neither fetched nor lost. A named
// backup takes only those under the names at the top of its first tree.
func (s *session) adopt(first Hash) error {
	if s.newest != nil {
		return nil
	}
	sc := newScanner(s.ctx, s.root, s.stamps, ScanOptions{Ignore: func(path string, isDir bool) bool {
		return s.isTaken(path) || s.outside != nil && s.outside(path, isDir) || s.backup.Ignore != nil && s.backup.Ignore(path, isDir)
	}})
	if s.name != "" {
		var err error
		if sc.only, err = s.forest.topNames(first); err != nil {
			return err
		}
	}
	sc.readBack = s.root.ReadBackOwn(beneath.ManyFiles)
	found, err := sc.run()
	if err != nil || found.Tree == (Hash{}) {
		return err
	}
	maps.Copy(s.forest.made, found.pages)
	// It is dated before the run's own snapshot, so that a time tells the two apart.
	adopted := &Snapshot{Time: s.now.Add(-time.Second), State: State{Tree: found.Tree, Attrs: found.Attrs}}
	if _, err := s.claimFor(adopted); err != nil {
		return err
	}
	return s.commit(adopted)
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
	after, err := s.claimFor(s.newest)
	if err != nil {
		return err
	}
	notShown, err := s.show(before, actual, after)
	if err != nil {
		return err
	}
	leaving, err := s.leaving()
	if err := cmp.Or(err, s.claim(after.claims, err != nil || len(leaving) > 0)); err != nil {
		return err
	}
	maps.Copy(notShown, after.taken)
	r.Snapshot, r.NotShown, r.SetAside, r.HistoryDamage = s.newest, notShown.sorted(), s.setAside, s.damage
	return s.findDamage(r)
}

func sameState(a, b *Snapshot) bool {
	samePath := func(a, b Problem) bool { return a.Path == b.Path }
	return a.Attrs == b.Attrs && slices.Equal(a.trees(), b.trees()) && a.Pinned == b.Pinned && a.Upstream == b.Upstream && slices.Equal(a.Private, b.Private) &&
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
	all := slices.DeleteFunc(unread.sorted(), func(p Problem) bool { return s.isOutside(p.Path) })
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
