package history

import (
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot"
)

const (
	added   = pb.FileChange_FILE_CHANGE_ADDED
	changed = pb.FileChange_FILE_CHANGE_CHANGED
	removed = pb.FileChange_FILE_CHANGE_REMOVED
	renamed = pb.FileChange_FILE_CHANGE_RENAMED
)

// diff visits what differs at and below a path, with whole paths. A nil record has nothing. An eviction changes nothing, since its
// files stay in the backup.
func (h *History) diff(dir string, before, after *Record, visit func(snapshot.Change)) error {
	var sides [2]*snapshot.Entry
	for i, r := range []*Record{before, after} {
		if r == nil {
			continue
		}
		if found, err := h.in(r, dir); err != nil {
			return err
		} else if found != nil {
			sides[i] = found.Entry
		}
	}
	was, is := sides[0], sides[1]
	if dir != "" && (was != nil || is != nil) {
		visit(snapshot.Change{Path: dir, Was: was, Is: is})
	}
	return h.Reader.Diff(h.ctx, treeOf(was), treeOf(is), func(c snapshot.Change) error {
		if dir != "" {
			c.Path = path.Join(dir, c.Path)
		}
		if c.RenamedFrom != "" {
			c.RenamedFrom = path.Join(dir, c.RenamedFrom)
		}
		visit(c)
		return nil
	})
}

func treeOf(e *snapshot.Entry) snapshot.Hash {
	if !isDir(e) {
		return snapshot.Hash{}
	}
	return e.Hash
}

// changes is diff as users count it, in no order: a directory stands for itself only if it is empty, and a rename is one change.
func (h *History) changes(dir string, before, after *Record, visit func(pb.FileChange, snapshot.Change)) error {
	gone := map[string]snapshot.Entry{}
	var arrived []snapshot.Change
	err := h.diff(dir, before, after, func(c snapshot.Change) {
		if isDir(c.Was) && isDir(c.Is) {
			return
		}
		switch c.Was, c.Is = leaf(c.Was), leaf(c.Is); {
		case c.Is == nil && c.Was != nil:
			gone[c.Path] = *c.Was
		case c.RenamedFrom != "":
			arrived = append(arrived, snapshot.Change{Path: c.Path, Was: kept(c.Was), Is: kept(c.Is), RenamedFrom: c.RenamedFrom})
		case c.Is != nil && (!sameContent(c.Was, c.Is) || c.Was.Attrs != c.Is.Attrs):
			visit(addedOrChanged(c), c)
		}
	})
	for _, c := range arrived {
		if _, isGone := gone[c.RenamedFrom]; isGone {
			delete(gone, c.RenamedFrom)
			visit(renamed, c)
		} else {
			c.RenamedFrom = ""
			visit(addedOrChanged(c), c)
		}
	}
	for path, was := range gone {
		visit(removed, snapshot.Change{Path: path, Was: &was})
	}
	return err
}

func addedOrChanged(c snapshot.Change) pb.FileChange {
	if c.Was == nil {
		return added
	}
	return changed
}

func leaf(e *snapshot.Entry) *snapshot.Entry {
	if treeOf(e) != (snapshot.Hash{}) {
		return nil
	}
	return e
}

// kept outlasts the visit of an entry.
func kept(e *snapshot.Entry) *snapshot.Entry {
	if e == nil {
		return nil
	}
	return new(*e)
}

// before is the snapshot before another; nil for the first.
func (h *History) before(r *Record) *Record {
	if i, _ := h.index(r.Number); i > 0 {
		return h.Snapshots[i-1]
	}
	return nil
}

// log counts the changes when they are asked for, because expiry gives a snapshot another predecessor.
func (c *query) log() error {
	for _, s := range slices.Backward(c.Snapshots) {
		if !c.next() {
			continue
		}
		info, n := c.info(s), map[pb.FileChange]uint64{}
		if err := c.changes(c.r.Path, c.before(s), s, func(change pb.FileChange, _ snapshot.Change) { n[change]++ }); err == nil {
			info.Changes = &pb.ChangeCounts{Added: n[added], Changed: n[changed], Removed: n[removed], Renamed: n[renamed]}
		} else if c.tolerate(err) != nil {
			return err
		}
		c.addSnapshot(info)
	}
	return nil
}

// compare lists the changes between two snapshots. Before the first one there was nothing.
func (c *query) compare() error {
	if len(c.Snapshots) == 0 {
		return snapshot.ErrNoSnapshot
	}
	after := c.Snapshots[len(c.Snapshots)-1]
	if c.q.GetAsOf() != nil {
		if after = c.At(c.q.GetAsOf().AsTime()); after == nil {
			return &TimeError{Oldest: c.Snapshots[0].AsOf}
		}
	}
	before := c.before(after)
	if c.q.GetSince() != nil {
		before = c.At(c.q.GetSince().AsTime())
	}
	if c.r.Snapshots = append(c.r.Snapshots, c.info(after)); before != nil {
		c.r.Snapshots = append(c.r.Snapshots, c.info(before))
	}
	var rows []*row
	err := c.changes(c.r.Path, before, after, func(change pb.FileChange, d snapshot.Change) {
		if change == removed {
			rows = append(rows, &row{path: d.Path, entry: *d.Was, in: before, change: change})
		} else {
			rows = append(rows, &row{path: d.Path, entry: *d.Is, in: after, change: change, renamedFrom: d.RenamedFrom})
		}
	})
	c.addSorted(rows)
	return err
}
