package policy

import (
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
)

// fate is why content was dropped.
type fate string

const (
	undecided fate = ""
	deleted   fate = "deleted" // by its owner
	suspect   fate = "suspect" // with so much else that it may be a disaster
)

// deleted reports dropped content that its owner has deleted, so that fewer copies of it are no problem.
func (pl *planner) deleted(c *copies.Content) bool {
	return pl.dropped(pl.p, c) && pl.members[heldKey{pl.p.No, c.Key}].fate == deleted
}

// deletedFile reports such content that is a single file. Deleting one is an ordinary edit.
func (pl *planner) deletedFile(c *copies.Content) bool {
	return c.Files == 1 && !isTorrent(c) && pl.deleted(c)
}

// wiped reports a folder that has left the source with most of the rest. Its owner must hear of that however many copies remain.
// Torrents are left out, because clients and cleaners empty a seedbox routinely.
func (pl *planner) wiped(c *copies.Content) bool {
	m := pl.members[heldKey{pl.p.No, c.Key}]
	if isTorrent(c) || !pl.dropped(pl.p, c) || m.fate != suspect {
		return false
	}
	for k, other := range pl.members {
		if k.policyNo == pl.p.No && other.fate == suspect && other.resourceID != m.resourceID {
			return true
		}
	}
	return false
}

// losses counts what a source, or one of its roots, has and has lost.
type losses struct {
	present amount
	left    map[int64]map[string]uint64 // the files of the resources that have left, by that day and the two next to it
}

// amount is that of some resources. Those of one file are no folders.
type amount struct{ resources, folders, files uint64 }

func (a *amount) add(files uint64) {
	a.resources++
	a.files += max(files, 1)
	if files > 1 {
		a.folders++
	}
}

// unread is the amount of resources of which nothing more is known yet.
func unread(n int) amount { return amount{resources: uint64(n), files: uint64(n)} }

func dayOf(m member) int64 { return m.missingAt.Unix() / int64(day/time.Second) }

func (l *losses) add(m member, files uint64) {
	if m.missingAt.IsZero() {
		l.present.add(files)
		return
	}
	if l.left == nil {
		l.left = map[int64]map[string]uint64{}
	}
	for _, d := range []int64{dayOf(m) - 1, dayOf(m), dayOf(m) + 1} {
		if l.left[d] == nil {
			l.left[d] = map[string]uint64{}
		}
		l.left[d][m.resourceID] = max(l.left[d][m.resourceID], files)
	}
}

// tookMost reports whether more has left with a member than remains, and at least so many. Loose files come and go all day, so
// they do not outweigh the folders that stay.
func (l *losses) tookMost(m member, atLeast uint64) bool {
	var gone amount
	for _, files := range l.left[dayOf(m)] {
		gone.add(files)
	}
	isMost := gone.folders > l.present.folders || gone.files > l.present.files
	return isMost && gone.resources > l.present.resources && gone.resources >= atLeast
}

// rootOf is the content root that a member's folder is or was in, which its resource ID tells; "" if that is not known. c may be nil.
func (w *world) rootOf(sourceNo int64, m member, c *copies.Content) string {
	if c == nil {
		return ""
	}
	place := path.Join(c.Copies[0].Summary.GetRelativeDir(), c.Name)
	for _, e := range w.roots[sourceNo] {
		if archive.FolderID(e.GetRootId(), place) == m.resourceID {
			return e.GetRootId()
		}
	}
	return ""
}

// decideFates tells deletions from disasters. Content is suspect if it has left within a day or two with most of the source or of its root.
func (w *world) decideFates(p *Policy, listed map[string]*copies.Content, atSource int, set func(string, member)) {
	sourceNo := w.machine(p.Rule.Source).No
	if sourceNo == 0 || slices.ContainsFunc(w.roots[sourceNo], func(e *pb.StorageEntry) bool { return e.GetError() != nil }) {
		return
	}
	var due []string
	for k, m := range w.members {
		if c := listed[k.content]; k.policyNo == p.No && m.dropped && m.fate == undecided && c != nil && c.At(sourceNo) == nil {
			due = append(due, k.content)
		}
	}
	if len(due) == 0 {
		return
	}
	all, byRoot := w.countLosses(p, sourceNo, listed)
	enough := uint64(2)
	if atSource == 0 {
		enough = 1
	}
	for _, key := range due {
		m := w.members[heldKey{p.No, key}]
		m.fate = deleted
		inRoot := byRoot[w.rootOf(sourceNo, m, listed[key])]
		if all.tookMost(m, enough) || inRoot != nil && inRoot.tookMost(m, 2) {
			m.fate = suspect
		}
		set(key, m)
	}
}

func (w *world) countLosses(p *Policy, sourceNo int64, listed map[string]*copies.Content) (all *losses, byRoot map[string]*losses) {
	unhashed := w.unhashed[sourceNo]
	all, byRoot = &losses{present: unread(unhashed.Count())}, map[string]*losses{}
	for _, e := range w.roots[sourceNo] {
		byRoot[e.GetRootId()] = &losses{present: unread(int(unhashed.Others))}
	}
	for _, r := range unhashed.Named {
		if l := byRoot[r.GetContentRootId()]; l != nil {
			l.present.add(1)
		}
	}
	for k, m := range w.members {
		c := listed[k.content]
		if k.policyNo != p.No {
			continue
		}
		files := uint64(1)
		if c != nil && !isTorrent(c) {
			files = uint64(c.Files)
		}
		all.add(m, files)
		if l := byRoot[w.rootOf(sourceNo, m, c)]; l != nil {
			l.add(m, files)
		}
	}
	return all, byRoot
}
