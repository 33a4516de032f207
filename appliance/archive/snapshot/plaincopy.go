package snapshot

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot/table"
)

// view is what the plain copy should show.
type view struct {
	snapshot *Snapshot // nil: nothing
	tree     Hash      // with the evicted files, and without what the file system cannot hold or others have
	claims   pathSet   // that it needs
	taken    problems
}

// wholeView returns the view while a snapshot is the newest, if nothing is in its way.
func (s *session) wholeView(newest *Snapshot) (v view, err error) {
	v = view{snapshot: newest, claims: pathSet{}, taken: problems{}}
	if newest == nil {
		return v, nil
	}
	if newest.Pinned != 0 {
		pinned, err := s.snapshotUpTo(newest.Pinned)
		if v.snapshot = cmp.Or(pinned, newest); err != nil {
			return v, err
		}
	}
	trees := append(v.snapshot.evictedTrees(), v.snapshot.Tree)
	v.tree, err = s.forest.stack(trees)
	return v, err
}

// viewOf leaves out of that what cannot be shown.
func (s *session) viewOf(newest *Snapshot) (v view, err error) {
	disk, err := s.root.Probe(s.ctx) // also before the first snapshot, which may fill the disk
	if err != nil {
		return v, err
	}
	if v, err = s.wholeView(newest); err == nil && !s.storesAll(disk) {
		v.tree, err = s.storable("", v.tree, disk)
	}
	if err == nil {
		err = s.yield(&v, disk.Profile)
	}
	return v, err
}

// claimedView leaves out, too, where the plain copy has not begun to show the snapshot.
func (s *session) claimedView(newest *Snapshot) (v view, err error) {
	if v, err = s.viewOf(newest); err == nil {
		v.tree, err = s.forest.graft("", Hash{}, v.tree, s.claims)
	}
	return v, err
}

func (s *session) storesAll(disk *beneath.Measured) bool {
	p := disk.Profile
	return !pathrule.Folds(p) && !p.GetWindowsNames() && p.GetMaxNameBytes() >= pathrule.MaxComponent && disk.Symlinks && s.keepsLinks(disk)
}

func (s *session) keepsLinks(disk *beneath.Measured) bool {
	return disk.Profile.GetSupportsHardlink() && !s.root.NumbersNames()
}

// storable leaves out the names that a file system refuses, or takes for an earlier one. Their contents lie in the history.
func (s *session) storable(dir string, tree Hash, disk *beneath.Measured) (Hash, error) {
	taken := map[string]bool{beneath.ControlDir: dir == ""}
	return s.forest.merge(dir, tree, Hash{}, func(path string, e, _ *Entry) (*Entry, error) {
		if e.Kind == Symlink && !disk.Symlinks || pathrule.CheckTarget(path, 0, disk.Profile) != nil || dir == "" && s.isControlDir(path) {
			return nil, nil
		}
		if pathrule.Folds(disk.Profile) {
			folded := pathrule.Fold(e.Name, disk.Profile)
			if taken[folded] {
				return nil, nil
			}
			taken[folded] = true
		}
		if e.isDir() {
			below, err := s.storable(path, e.Hash, disk)
			return withTree(e, below), err
		}
		if !s.keepsLinks(disk) {
			e.LinkGroup = 0
		}
		return e, nil
	})
}

// isControlDir recognizes the short name that FAT and Samba give our own directory.
func (s *session) isControlDir(name string) bool {
	if !strings.Contains(name, "~") {
		return false
	}
	ours, _ := s.root.Inside().Lstat(beneath.ControlDir)
	st, err := s.root.Lstat(name)
	return err == nil && st.KernelIno() == ours.KernelIno()
}

// check compares the plain copy's metadata with a tree, and enters its files in the inventory. It returns the tree without what is
// missing, and with all else marked that is not as we left it.
func (s *session) check(dir string, tree Hash) (Hash, error) {
	return s.forest.merge(dir, tree, Hash{}, func(path string, e, _ *Entry) (*Entry, error) {
		st, err := s.lstat(path)
		if st == nil {
			return nil, ignoreAbsent(err)
		}
		dressed := kindOf(*st) == e.Kind && s.dressed(path, st, e)
		intact, err := s.matches(path, st, e)
		if err != nil {
			return nil, err
		}
		found := *e
		found.suspect = !dressed || !intact
		switch {
		case e.isDir() && intact:
			found.Hash, err = s.check(path, e.Hash)
		case e.isDir():
			found.Hash = Hash{}
		case e.hasContent() && intact:
			s.record(path, e.Hash)
		}
		return &found, err
	})
}

// leaving returns the snapshots that the plain copy has not left completely.
func (s *session) leaving() (numbers []uint64, err error) {
	err = s.root.ReadDir(s.leavingDir, func(e beneath.Entry) error {
		if n := leadingNumber(e.Name); n > 0 && s.newest != nil && n != cmp.Or(s.newest.Pinned, s.newest.Number) {
			numbers = append(numbers, n)
		}
		return nil
	})
	slices.Sort(numbers)
	return numbers, ignoreAbsent(err)
}

// checkAll is check for the whole plain copy.
func (s *session) checkAll(tree Hash) (Hash, error) {
	s.shown = table.Table[location]{}
	actual, err := s.check("", tree)
	s.checked = err == nil
	return actual, err
}

// settle finishes the switches of the plain copy that were interrupted, and then checks it. It returns what the copy should show, and
// what it does.
func (s *session) settle() (v view, actual Hash, err error) {
	if v, err = s.claimedView(s.newest); err != nil {
		return v, actual, err
	}
	numbers, err := s.leaving()
	if err != nil {
		return v, actual, err
	}
	for _, n := range numbers {
		if err := s.finishLeaving(n, v); err != nil {
			return v, actual, err
		}
	}
	if actual, err = s.checkAll(v.tree); err != nil || s.newest == nil {
		return v, actual, err
	}
	return v, actual, s.shelve(s.newest)
}

func (s *session) finishLeaving(number uint64, after view) error {
	left, err := s.snapshotUpTo(number)
	if err != nil {
		return err
	}
	if left == nil || left.Number != number {
		return s.unlink(s.leavingFile(number))
	}
	left.Pinned = 0 // an approval can pin a snapshot that had pinned another
	before, err := s.claimedView(left)
	if err == nil {
		_, err = s.checkAll(after.tree)
	}
	if err == nil {
		_, err = s.show(before, before.tree, after)
	}
	return err
}

// show brings the plain copy from the view before, of which it has the tree actual, to another. It returns what it could not show.
func (s *session) show(before view, actual Hash, after view) (problems, error) {
	left := cmp.Or(before.snapshot, after.snapshot)
	c := &checkout{workdir: s.workdir, forest: s.forest, was: actual, is: after.tree, attrs: after.snapshot.Attrs,
		retired: dated(s.historyDir, left.Time), foreign: dated(s.setAsideDir, s.now), failed: problems{}}
	err := c.run()
	if s.setAside = append(s.setAside, c.setAside...); err != nil {
		return nil, err
	}
	if err := s.shelve(s.newest); err != nil {
		return nil, err
	}
	if left.Number == after.snapshot.Number || c.lackedRoom {
		return c.failed, nil
	}
	return c.failed, ignoreAbsent(s.unlink(s.leavingFile(left.Number)))
}

// shelve moves the contents of a record that have arrived, and that the plain copy has not taken, into the history.
func (s *session) shelve(record *Snapshot) error {
	if isEmpty, err := s.removeEmptyDirs(s.incomingDir); isEmpty || err != nil {
		return err
	}
	for _, tree := range record.trees() {
		err := s.forest.walk(tree, func(path string, e *Entry) error {
			if !e.hasContent() {
				return nil
			}
			if held, err := s.holds(e); !held {
				return err
			}
			return ignoreProblem(s.shelveFile(dated(s.historyDir, record.Time), path, e)) // it is as safe where it is
		})
		if err != nil {
			return err
		}
	}
	if _, err := s.removeEmptyDirs(s.incomingDir); err != nil {
		return err
	}
	return s.flush()
}

func (s *session) shelveFile(area, path string, e *Entry) error {
	from, st, err := s.follow(&s.spare, e.Hash, e.Size)
	if !strings.HasPrefix(from, s.incomingDir) {
		return err
	}
	if err := s.root.SetTime(from, e.Mtime()); err != nil && !beneath.CannotKeep(err) {
		return err
	}
	return s.moveContent(from, st, e.Hash, area, path)
}

// removeEmptyDirs removes the directories below one of ours that hold no file, and reports whether nothing is left in it.
func (w *workdir) removeEmptyDirs(dir string) (isEmpty bool, err error) {
	var dirs []string
	isEmpty = true
	err = w.root.ReadDir(dir, func(e beneath.Entry) error {
		if e.Type.IsDir() {
			dirs = append(dirs, join(dir, e.Name))
		} else {
			isEmpty = false
		}
		return nil
	})
	if err != nil {
		return beneath.IsNotFound(err), ignoreAbsent(err)
	}
	for _, below := range dirs {
		emptied, err := w.removeEmptyDirs(below)
		if err != nil {
			return false, err
		}
		isEmpty = emptied && w.rmdir(below) == nil && isEmpty
	}
	return isEmpty, nil
}
