package snapshot

import (
	"cmp"
	"strings"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

// view is what the plain copy should show.
type view struct {
	snapshot *Snapshot // nil: nothing
	tree     Hash      // with the evicted files, and without what the file system cannot hold
}

func (s *session) viewFor(newest *Snapshot) (v view, err error) {
	if v.snapshot, err = s.shownFor(newest); v.snapshot == nil {
		return v, err
	}
	if v.tree, err = s.forest.withEvicted(v.snapshot); err != nil {
		return v, err
	}
	disk, err := s.root.Probe(s.ctx)
	if err != nil {
		return v, err
	}
	p := disk.Profile
	if pathrule.Folds(p) || p.GetWindowsNames() || p.GetMaxNameBytes() < pathrule.MaxComponent || !disk.Symlinks || !s.keepsLinks(disk) {
		v.tree, err = s.storable("", v.tree, disk)
	}
	return v, err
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

// settle finishes an interrupted switch of the plain copy, and then checks it. It returns what the copy should show, and what it does.
func (s *session) settle() (v view, actual Hash, err error) {
	if v, err = s.viewFor(s.newest); err != nil {
		return v, actual, err
	}
	if actual, err = s.check("", v.tree); err != nil {
		return v, actual, err
	}
	if marker, err := s.lstat(switchingFile); marker == nil || s.newest == nil {
		return v, actual, err
	}
	previous, err := s.snapshotUpTo(s.newest.Number - 1)
	if err != nil {
		return v, actual, err
	}
	before, err := s.viewFor(previous)
	if err != nil {
		return v, actual, err
	}
	if _, err := s.show(before, before.tree, v); err != nil {
		return v, actual, err
	}
	s.shown = table[location]{}
	actual, err = s.check("", v.tree)
	return v, actual, err
}

// show brings the plain copy from the view before, of which it has the tree actual, to another. It returns what it could not show.
func (s *session) show(before view, actual Hash, after view) (problems, error) {
	c := &checkout{workdir: s.workdir, forest: s.forest, was: actual, is: after.tree, attrs: after.snapshot.Attrs,
		retired: cmp.Or(before.snapshot, after.snapshot).historyDir(), foreign: s.setAsideDir()}
	err := c.run()
	if s.setAside = append(s.setAside, c.setAside...); err != nil {
		return nil, err
	}
	if err := s.shelve(s.newest); err != nil {
		return nil, err
	}
	if marker, err := s.lstat(switchingFile); marker == nil {
		return c.failed, err
	}
	return c.failed, s.unlink(switchingFile)
}

func (s *session) setAsideDir() string { return join(SetAsideDir, s.now.Format(timeName)) }

// shelve moves the contents of a record that have arrived, and that the plain copy has not taken, into the history.
func (s *session) shelve(record *Snapshot) error {
	if isEmpty, err := s.removeEmptyDirs(incomingDir); isEmpty || err != nil {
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
			for _, from := range s.leads(&s.spare, e.Hash) {
				if err := s.shelveFile(from, record.historyDir(), path, e); err != nil {
					return problems{}.note(path, err) // it is as safe where it is
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if _, err := s.removeEmptyDirs(incomingDir); err != nil {
		return err
	}
	return s.flush()
}

func (s *session) shelveFile(from, area, path string, e *Entry) error {
	if !strings.HasPrefix(from, incomingDir) {
		return nil
	}
	st, err := s.lstat(from)
	if st == nil {
		return err
	}
	if err := s.root.SetTime(from, e.Mtime()); err != nil && !beneath.CannotKeep(err) {
		return err
	}
	to, err := s.moveInto(area, path, func(to string) error {
		_, err := s.move(from, to, st, stamped{hash: e.Hash})
		return err
	})
	if err == nil {
		s.record(to, e.Hash)
	}
	return err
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
