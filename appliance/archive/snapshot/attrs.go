package snapshot

import (
	"cmp"
	"io/fs"
	"os"
	"strings"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/xattr"
)

const (
	setUID, setGID, sticky = 0o4000, 0o2000, 0o1000
	capabilities           = "security.capability"
)

var isRoot = os.Geteuid() == 0

// dressed reports whether something is as we left it when we gave it the entry's attributes. Comparing the attributes themselves would
// fail for ever on a file system that cannot keep them.
func (w *workdir) dressed(path string, st *beneath.Stat, e *Entry) bool {
	known, _ := w.stamps.Get(stampOf(path, *st))
	return known.Attrs == attrsSum(e)
}

func (c *checkout) dressAt(path string, e *Entry) error {
	st, err := c.lstat(path)
	if st == nil || kindOf(*st) != e.Kind {
		return cmp.Or(err, ErrChanged)
	}
	return c.dress(path, st, e)
}

// dress gives something that has the entry's content its attributes too.
func (c *checkout) dress(path string, st *beneath.Stat, e *Entry) error {
	if c.isShared(path) || c.dressed(path, st, e) {
		return nil
	}
	if err := c.setAttrs(path, path, st, e); err != nil {
		return err
	}
	known := stamped{Attrs: attrsSum(e)}
	if e.Kind == File {
		known.Hash = e.Hash
	}
	_, err := c.restamp(path, path, st, known)
	return err
}

// setAttrs sets what the file system and the account allow, on what lies at the path at. Where something cannot be set, the result is
// no more open than the entry.
func (c *checkout) setAttrs(at, path string, st *beneath.Stat, e *Entry) error {
	dir, name, err := c.at(at)
	if err != nil {
		return err
	}
	var lost string
	try := func(what string, failure error) bool {
		if beneath.CannotKeep(failure) {
			lost = cmp.Or(lost, what)
		} else if err == nil {
			err = failure
		}
		return failure == nil
	}
	mode := c.modeFor(e)
	if (st.UID != e.UID || st.GID != e.GID) && !try("owner", dir.Chown(name, int(e.UID), int(e.GID))) {
		mode &^= setUID
		if st.GID != e.GID && dir.Chown(name, -1, int(e.GID)) != nil { // another group gets what everybody has
			mode &^= setGID | 0o070&^(mode<<3)
		}
	}
	if e.Kind != Symlink {
		want := e.Xattrs.Set()
		if !c.exact {
			delete(want, capabilities)
		}
		if len(want) > 0 || !e.hasContent() || !c.justArrived(at) {
			have, failure := replaceXattrs(dir, name, want)
			if try("extended attributes", failure); !have.Meets(want) {
				lost = cmp.Or(lost, "extended attributes")
			}
			if have[xattr.AccessACL] != want[xattr.AccessACL] {
				mode = mode&^0o777 | uint32(want.Narrow(fs.FileMode(mode&0o777)))
			}
		}
		try("mode", dir.Chmod(name, fileMode(mode)))
	}
	try("time", dir.SetTime(name, e.Mtime()))
	if c.exact && lost != "" {
		c.failed.add(Problem{Path: path, Cause: Inexact, Detail: "its " + lost + " could not be set"})
	}
	return err
}

// justArrived reports a file that can have no extended attributes yet. After a failure it may have got those of another entry.
func (c *checkout) justArrived(path string) bool {
	return len(c.failed) == 0 && (strings.HasPrefix(path, c.incoming) || c.movedIn != "" && strings.HasPrefix(path, c.movedIn))
}

func (c *checkout) modeFor(e *Entry) uint32 {
	switch {
	case c.exact:
		return e.Mode
	case e.Kind == Directory && !isRoot:
		return e.Mode | 0o500
	case e.Kind == Directory:
		return e.Mode
	case !isRoot:
		return e.Mode&^(setUID|setGID) | 0o400
	}
	return e.Mode &^ (setUID | setGID)
}

// replaceXattrs returns what the name has afterwards.
func replaceXattrs(dir *beneath.Root, name string, want xattr.Set) (xattr.Set, error) {
	have, err := dir.SetXattrs(name, want)
	for attr := range have {
		if _, wanted := want[attr]; !wanted && err == nil {
			err = dir.RemoveXattr(name, attr)
		}
	}
	return have, err
}

func fileMode(bits uint32) fs.FileMode {
	mode := fs.FileMode(bits & 0o777)
	for i, special := range [...]fs.FileMode{fs.ModeSticky, fs.ModeSetgid, fs.ModeSetuid} {
		if bits&(sticky<<i) != 0 {
			mode |= special
		}
	}
	return mode
}

// prepareDir comes before any change of a directory's entries. One that becomes private must be so before it gets new files.
func (c *checkout) prepareDir(path string, st *beneath.Stat, was, is *Entry) (err error) {
	if c.isShared(path) {
		return nil
	}
	if is.isDir() && (was == nil || was.suspect || was.Mode != is.Mode || was.UID != is.UID || was.GID != is.GID || was.Xattrs != is.Xattrs) {
		if err := c.setAttrs(path, path, st, is); err != nil {
			return err
		}
		c.stamps.Withdraw(stampOf(path, *st))
		if st, err = c.lstat(path); st == nil {
			return err
		}
	}
	return c.makeWritable(path, st)
}

// makeWritable lets us change the entries of a directory. It gets its own mode back afterwards.
func (w *workdir) makeWritable(path string, st *beneath.Stat) error {
	if isRoot || st.Mode&0o700 == 0o700 {
		return nil
	}
	dir, name, err := w.at(path)
	if err == nil {
		err = dir.Chmod(name, st.Mode.Perm()|st.Special|0o700)
	}
	if beneath.CannotKeep(err) { // it is somebody else's, and may be writable all the same
		return nil
	}
	return err
}
