package snapshot

import (
	"cmp"

	"signalbox/appliance/archive/files/beneath"
)

// groupKey has the hash too, because a file can change between the readings of two of its names.
type groupKey struct {
	id      uint64
	content key
}

func groupOf(e *Entry) groupKey { return groupKey{e.LinkGroup, keyOf(e.Hash)} }

// hardLinks says which file on the disk each group of hard links is.
type hardLinks struct {
	first  map[groupKey]string
	owners map[beneath.FileID]groupKey // of the inodes that stay; the zero key for a file that is in no group
}

// made notes a file that further names can be linked to.
func (l *hardLinks) made(path string, e *Entry) {
	if e.LinkGroup != 0 && l.first[groupOf(e)] == "" {
		l.first[groupOf(e)] = path
	}
}

// findLinks looks at every group, since the other names of a file that has changed need not have changed themselves. Checkouts that
// meet no hard link never call it.
func (c *checkout) findLinks() error {
	if c.links != nil {
		return nil
	}
	c.links = &hardLinks{first: map[groupKey]string{}, owners: map[beneath.FileID]groupKey{}}
	return c.forest.walk(c.is, func(path string, e *Entry) error {
		if e.LinkGroup == 0 || c.links.first[groupOf(e)] != "" {
			return nil
		}
		st, err := c.lstat(path)
		if err != nil {
			return ignoreAbsent(err)
		}
		if has, err := c.has(path, st, e.Hash, e.Size); !has {
			return err
		}
		if !c.mayStay(path, st, e) {
			// The checkout passes over a name that has not changed, so that stays in any case.
			if was, err := c.forest.lookup(c.was, path); was == nil || *was != *e {
				return err
			}
		}
		id := c.root.FileID(path, *st)
		if _, taken := c.links.owners[id]; !taken {
			c.links.first[groupOf(e)], c.links.owners[id] = path, groupOf(e)
			c.record(path, e.Hash)
		}
		return nil
	})
}

// linksFit reports whether a file that has its entry's content is also the inode that the entry should be.
func (c *checkout) linksFit(path string, st *beneath.Stat, e *Entry) (fits bool, err error) {
	if e.Kind != File {
		return true, nil
	}
	if fits = st.Nlink < 2 && e.LinkGroup == 0; !fits {
		if err := c.findLinks(); err != nil {
			return false, err
		}
		id := c.root.FileID(path, *st)
		owner, taken := c.links.owners[id]
		if e.LinkGroup != 0 {
			fits = owner == groupOf(e)
		} else if fits = !taken && c.mayStay(path, st, e); fits {
			c.links.owners[id] = groupKey{}
		}
	}
	if fits {
		c.record(path, e.Hash)
	}
	return fits, nil
}

// mayStay keeps new attributes from an inode that may have names outside the plain copy, such as in rsnapshot's older snapshots.
func (c *checkout) mayStay(path string, st *beneath.Stat, e *Entry) bool {
	return c.exact || st.Nlink < 2 || c.dressed(path, st, e)
}

// otherName returns another path of the same inode that the workdir knows; "" if there is none.
func (c *checkout) otherName(path string, st *beneath.Stat, h Hash) (string, *beneath.Stat, error) {
	// An interrupted checkout may have retired one of the names.
	if err := cmp.Or(c.findLinks(), c.search(searchedAreas)); err != nil {
		return "", nil, err
	}
	if err := c.identifyAll(h, st.Size); err != nil {
		return "", nil, err
	}
	for _, other := range append(c.leads(&c.spare, h), c.leads(&c.shown, h)...) {
		otherStat, err := c.lstat(other)
		if ignoreAbsent(err) != nil {
			return "", nil, err
		}
		if other != path && otherStat != nil && c.root.FileID(other, *otherStat) == c.root.FileID(path, *st) {
			return other, otherStat, nil
		}
	}
	return "", nil, nil
}

// link gives the file of the entry's group one more name. It is false if there is none yet, or the file system cannot.
func (c *checkout) link(path string, e *Entry) (linked bool, err error) {
	if e.LinkGroup == 0 {
		return false, nil
	}
	if err := c.findLinks(); err != nil {
		return false, err
	}
	first := c.links.first[groupOf(e)]
	if first == "" {
		return false, nil
	}
	st, err := c.lstat(first)
	if st == nil {
		return false, err
	}
	err = c.relink(first, st, func() error {
		return c.change(path, func(dir *beneath.Root, name string) error { return c.root.Link(first, dir, name) })
	})
	if beneath.IsUnsupported(err) {
		return false, nil
	}
	if err == nil {
		c.record(path, e.Hash)
	}
	return err == nil, err
}

// relink adds or removes a name of the file at path. That moves its ctime, so its stamp is renewed.
func (w *workdir) relink(path string, st *beneath.Stat, change func() error) error {
	known, _ := w.stamps.Get(stampOf(path, *st))
	if err := change(); err != nil {
		return err
	}
	_, err := w.restamp(path, path, st, known)
	return err
}
