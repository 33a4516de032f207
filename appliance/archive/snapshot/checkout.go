package snapshot

import (
	"cmp"
	"errors"
	"io"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
)

// checkout changes a workdir from showing one tree to showing another. It visits only the paths where they differ, and there goes by
// what it finds on the disk, so it can be repeated after an interruption. It overwrites nothing, and unlinks no content.
type checkout struct {
	*workdir
	forest  *forest
	was, is Hash
	attrs   Attrs // of the directory itself

	retired string // the area for the files of was
	foreign string // the area for what other programs have put at our paths

	failed     problems
	lackedRoom bool   // to take something away
	movedIn    string // the staged directory that is being filled, with a slash
	setAside   []string
	links      *hardLinks
	copies     []pendingCopy
}

// pendingCopy is a file whose content lies only at paths that keep it.
type pendingCopy struct {
	path  string
	entry Entry
}

// run clears every path before it fills any, so that swaps and renames need no order. Directories get their times last.
func (c *checkout) run() error {
	if err := c.withdrawPathStamps(); err != nil {
		return err
	}
	was, is := &Entry{Kind: Directory, Hash: c.was}, &Entry{Kind: Directory, Hash: c.is, Attrs: c.attrs}
	if err := c.clear("", was, is); err != nil {
		return err
	}
	for _, p := range c.failed {
		c.lackedRoom = c.lackedRoom || p.Cause == NoRoom
	}
	if err := c.fill("", was, is); err != nil {
		return err
	}
	if err := c.makeCopies(); err != nil {
		return err
	}
	if err := c.failed.note("", c.dressDir("", was, is)); err != nil {
		return err
	}
	return c.flush()
}

// withdrawPathStamps matters where stamps go by paths. After a crash, the stamp of a replaced file would pass for its successor's if
// both have one size and time.
func (c *checkout) withdrawPathStamps() error {
	if !c.root.NumbersNames() {
		return nil
	}
	var stamps []key
	err := c.forest.changes("", c.was, c.is, func(path string, was, is *Entry) error {
		if !was.hasContent() || is != nil && is.Hash == was.Hash {
			return nil
		}
		st, err := c.lstat(path)
		if st != nil {
			stamps = append(stamps, stampOf(path, *st))
		}
		return ignoreAbsent(err)
	})
	return cmp.Or(err, c.stamps.WithdrawFromLog(stamps))
}

// hasFailed is true for the logs of a database that a restore has had to leave, too.
func (c *checkout) hasFailed(path string) bool {
	p, failed := c.failed[path]
	if database, isLog := folder.DatabaseOf(path); !failed && isLog && c.exact {
		p, failed = c.failed[database]
	}
	return failed && p.Cause != Inexact
}

// each visits the differing entries of one directory, but for those that have failed before.
func (c *checkout) each(dir string, was, is Hash, visit func(path string, was, is *Entry) error) error {
	return c.forest.compare(dir, was, is, func(path string, a, b *Entry) error {
		if c.hasFailed(path) {
			return nil
		}
		return c.failed.note(path, visit(path, a, b))
	})
}

// matches reports whether what lies at a path has the entry's content.
func (w *workdir) matches(path string, st *beneath.Stat, e *Entry) (bool, error) {
	switch {
	case e == nil || st == nil || kindOf(*st) != e.Kind:
		return false, nil
	case e.Kind == File:
		return w.has(path, st, e.Hash, e.Size)
	case e.Kind == Symlink:
		dir, name, err := w.at(path)
		if err != nil {
			return false, err
		}
		target, err := dir.Readlink(name)
		return target == e.Target, err
	}
	return true, nil
}

// clear takes away what lies at a path, unless it can stay.
func (c *checkout) clear(path string, was, is *Entry) error {
	st, err := c.lstat(path)
	if st == nil {
		return err
	}
	if st.Mode.IsDir() {
		return c.clearDir(path, st, was, is)
	}
	wanted, err := c.matches(path, st, is)
	if err != nil {
		return err
	}
	if wanted {
		if fits, err := c.linksFit(path, st, is); fits || err != nil {
			return err
		}
		return c.retire(path, st, is)
	}
	if ours, err := c.matches(path, st, was); err != nil {
		return err
	} else if ours {
		return c.retire(path, st, was)
	}
	if is == nil && was.isDir() {
		return nil
	}
	return c.moveAside(path, st)
}

func (c *checkout) clearDir(path string, st *beneath.Stat, was, is *Entry) error {
	if was.tree() != is.tree() {
		if err := c.prepareDir(path, st, was, is); err != nil {
			return err
		}
		// Names that go come first: a file system that ignores case finds their files under a new spelling too.
		for _, gone := range []bool{true, false} {
			err := c.each(path, was.tree(), is.tree(), func(path string, was, is *Entry) error {
				if gone != (is == nil) {
					return nil
				}
				return c.clear(path, was, is)
			})
			if err != nil {
				return err
			}
		}
	}
	if is.isDir() || is == nil && !was.isDir() {
		return nil
	}
	err := c.rmdir(path)
	if beneath.CodeOf(err) != beneath.PathConflict {
		return err
	}
	if is == nil { // what other programs have added stays, unless it is in the way
		return nil
	}
	if c.occupied != nil {
		if err := c.refuseTaken(path); err != nil {
			return err
		}
	}
	return c.moveAside(path, nil)
}

var errInUse = &beneath.Error{Code: beneath.Busy, Op: beneath.OpRename, Err: errors.New("a program has it open for writing")}

// retire takes a file of a tree out of sight.
func (c *checkout) retire(path string, st *beneath.Stat, e *Entry) error {
	if c.exact && e.Kind == File && c.root.InUse(path) {
		return errInUse
	}
	if !e.hasContent() {
		return c.unlink(path)
	}
	if st.Nlink > 1 {
		if other, otherStat, err := c.otherName(path, st, e.Hash); err != nil {
			return err
		} else if other != "" { // history shares no inode with what is shown
			return c.relink(other, otherStat, func() error { return c.unlink(path) })
		}
	}
	return c.moveContent(path, st, e.Hash, c.retired, path)
}

// moveAside keeps what another program has written. st is nil for a directory.
func (c *checkout) moveAside(path string, st *beneath.Stat) error {
	if c.exact && st != nil && c.root.InUse(path) {
		return errInUse
	}
	_, err := c.moveInto(c.foreign, path, func(to string) error {
		if st != nil {
			return c.rename(path, to)
		}
		defer c.close()
		return c.change(path, func(*beneath.Root, string) error { return c.root.RenameDir(path, to) })
	})
	if err == nil {
		c.setAside = append(c.setAside, path)
	}
	return err
}

// fill puts an entry at its path, which is free or has its content.
func (c *checkout) fill(path string, was, is *Entry) error {
	if is == nil {
		return nil
	}
	st, err := c.lstat(path)
	switch {
	case err != nil:
		return err
	case is.Kind == Directory:
		if st == nil && c.staged != "" && c.is == c.stagedTree && c.movedIn == "" && c.moveDirIn(path, is) {
			c.movedIn = path + "/"
			defer func() { c.movedIn = "" }()
		} else if err := c.mkdirAll(path); err != nil {
			return err
		}
		return c.each(path, was.tree(), is.Hash, c.fill)
	case st != nil:
		if wanted, err := c.matches(path, st, is); !wanted {
			return cmp.Or(err, ErrChanged)
		}
		return c.dress(path, st, is)
	case is.Kind == Symlink:
		err := c.change(path, func(dir *beneath.Root, name string) error { return dir.Symlink(is.Target, name) })
		if err != nil {
			return err
		}
		return c.dressAt(path, is)
	}
	placed, err := c.place(path, is)
	if placed || err != nil {
		return err
	}
	if c.copies = append(c.copies, pendingCopy{path, *is}); len(c.copies) == batchFiles {
		return c.makeCopies()
	}
	return nil
}

// moveDirIn takes a directory as it was staged. If it cannot, the files are placed one by one.
func (c *checkout) moveDirIn(path string, e *Entry) (moved bool) {
	if c.rename(join(c.staged, path), path) != nil {
		return false
	}
	c.close()
	c.renameDir(join(c.staged, path), path)
	_ = c.forest.changes(path, Hash{}, e.Hash, func(below string, _, e *Entry) error { // a stale lead only costs a search
		if e.isDir() {
			c.renameDir(join(c.staged, below), below)
		}
		return nil
	})
	return true
}

// place makes a file from what lies ready: another name of it, or a spare file. It is false if the content must be copied first.
func (c *checkout) place(path string, e *Entry) (placed bool, err error) {
	if linked, err := c.link(path, e); linked || err != nil {
		return linked, err
	}
	if e.hasContent() {
		var from string
		var st *beneath.Stat
		if from, st, err = c.spareFor(path, e); from == "" {
			return false, err
		}
		err = c.moveIn(from, path, st, e)
	} else if err = c.write(path, Wanted{}, noContent{}); err == nil {
		err = c.dressAt(path, e)
	}
	if err == nil {
		c.links.made(path, e)
	}
	return err == nil, err
}

// spareFor returns a file that may become the one at a path; "" if there is none.
func (c *checkout) spareFor(path string, e *Entry) (string, *beneath.Stat, error) {
	if c.staged != "" {
		own := join(c.staged, path)
		st, _ := c.lstat(own)
		if has, _ := c.has(own, st, e.Hash, e.Size); has {
			return own, st, nil
		}
	}
	from, st, err := c.locate(e.Hash, e.Size)
	if err != nil || c.tableFor(from) != &c.spare || st.Nlink > 1 { // it would share its inode with names that are not ours
		return "", nil, err
	}
	return from, st, nil
}

// moveIn gives a spare file its attributes before its name, so that nobody sees it without them.
func (c *checkout) moveIn(from, path string, st *beneath.Stat, e *Entry) error {
	if err := c.setAttrs(from, path, st, e); err != nil {
		return err
	}
	after, err := c.move(from, path, st, stamped{Hash: e.Hash, Attrs: attrsSum(e)})
	if err != nil {
		return err
	}
	c.recordMove(from, path, e.Hash)
	if after.Dev != st.Dev {
		return c.dress(path, after, e)
	}
	return nil
}

// makeCopies gives each pending file a verified copy of its content.
func (c *checkout) makeCopies() error {
	pending := c.copies
	c.copies = nil
	for _, verify := range []bool{false, true} {
		var files []Wanted
		groups := map[groupKey]bool{}
		for _, p := range pending {
			if group := groupOf(&p.entry); group.id == 0 || !groups[group] {
				files, groups[group] = append(files, Wanted{Path: p.path, Hash: p.entry.Hash, Size: p.entry.Size, Verify: verify}), true
			}
		}
		failed := problems{}
		if err := c.receive(c.send, files, failed); err != nil {
			return err
		}
		var left []pendingCopy
		for _, p := range pending {
			placed, err := c.place(p.path, &p.entry)
			if !placed && err == nil && !verify {
				left = append(left, p)
			} else if !placed && err == nil {
				c.failed.add(cmp.Or(failed[p.path], Problem{Path: p.path, Cause: NotStored, Detail: "its hard link could not be made"}))
			} else if err := c.failed.note(p.path, err); err != nil {
				return err
			}
		}
		pending = left
	}
	return nil
}

func (c *checkout) dressDir(path string, was, is *Entry) error {
	if !is.isDir() {
		return nil
	}
	if err := c.each(path, was.tree(), is.Hash, c.dressDir); err != nil {
		return err
	}
	return c.dressAt(path, is)
}

// noContent is that of an empty file.
type noContent struct{}

func (noContent) DataBytes() int64         { return 0 }
func (noContent) CopyTo(io.WriterAt) error { return nil }
