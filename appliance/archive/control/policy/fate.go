package policy

import (
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
)

// fate is why content was dropped.
type fate string

const (
	undecided fate = ""
	deleted   fate = "deleted" // by its owner
	suspect   fate = "suspect" // with its disk, or with so much else that it may be a disaster
)

// deleted reports dropped content that its owner has deleted, so that fewer copies of it are no problem.
func (pl *planner) deleted(c *copies.Content) bool {
	return pl.dropped(pl.p, c) && pl.members[heldKey{pl.p.No, c.Key}].fate == deleted
}

// deletedFile reports such content that is a single file. Deleting one is an ordinary edit.
func (pl *planner) deletedFile(c *copies.Content) bool {
	return c.Files == 1 && !isTorrent(c) && pl.deleted(c)
}

// lostWithDisk is the problem of a folder that its source's new disk lacks; "" for any other content.
func (pl *planner) lostWithDisk(c *copies.Content) string {
	m := pl.members[heldKey{pl.p.No, c.Key}]
	if m.fate != suspect || !pl.dropped(pl.p, c) || !pl.onNewDisk(pl.p, m.resourceID) {
		return ""
	}
	return "its root was accepted anew, so it may be another disk"
}

// wiped reports a folder that has left the source with most of the rest. Its owner must hear of that however many copies remain.
// Torrents are left out, because clients and cleaners empty a seedbox routinely.
func (pl *planner) wiped(c *copies.Content) bool {
	m := pl.members[heldKey{pl.p.No, c.Key}]
	if isTorrent(c) || !pl.dropped(pl.p, c) || m.fate != suspect {
		return false
	}
	for k, other := range pl.members {
		if k.policyNo == pl.p.No && other.fate == suspect && other.resourceID != m.resourceID && !pl.wasBare(other) {
			return true
		}
	}
	return false
}

// wasBare reports a member whose copies are links or empty directories.
func (pl *planner) wasBare(m member) bool {
	return slices.ContainsFunc(pl.folders.bySource[sourceResource{pl.p.No, m.resourceID}], func(r *copies.Comparison) bool {
		x := pl.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}].Copy
		return x != nil && copies.IsBare(x.Summary)
	})
}

// claimsOf are the claims of one of the policy's folders to its copies. They outlast the folder, and say where it was.
func (w *world) claimsOf(p *Policy, resourceID string) (list []copies.Claim) {
	for _, r := range w.folders.bySource[sourceResource{p.No, resourceID}] {
		x := w.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}].Copy
		if x == nil {
			continue
		}
		claims := w.claims.To[x.Location()]
		if i := slices.IndexFunc(claims, func(c copies.Claim) bool { return c.IsOf(r.DaemonNo, resourceID) }); i >= 0 {
			list = append(list, claims[i])
		}
	}
	return list
}

// onNewDisk reports that a folder's root has been accepted anew since any of its copies last had the same files.
func (w *world) onNewDisk(p *Policy, resourceID string) bool {
	claims := w.claimsOf(p, resourceID)
	for _, c := range claims {
		if !c.MadeBefore(w.rootAt(c.Source)) {
			return false
		}
	}
	return len(claims) > 0
}

// rootAt is nil if the daemon does not report the location's root.
func (w *world) rootAt(at copies.Location) *pb.StorageEntry {
	id, _ := at.Dir()
	for _, e := range w.roots[at.DaemonNo] {
		if e.GetRootId() == id {
			return e
		}
	}
	return nil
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
	if m.missingAt.IsZero() || m.successor != "" {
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

// rootOf is the content root that a member's folder is or was in; "" if that is not known.
func (w *world) rootOf(p *Policy, m member) (root string) {
	if x := w.folders.byID[spot{w.machine(p.Rule.Source).No, m.resourceID}].Copy; x != nil {
		return x.Summary.GetContentRootId()
	}
	if claims := w.claimsOf(p, m.resourceID); len(claims) > 0 {
		root, _ = claims[0].Source.Dir()
	}
	return root
}

// decideFates tells deletions from disasters. Content is suspect if its disk was replaced, or if it has left within a day or two
// with most of the source or of its root.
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
		inRoot := byRoot[w.rootOf(p, m)]
		if all.tookMost(m, enough) || inRoot != nil && inRoot.tookMost(m, 2) || w.onNewDisk(p, m.resourceID) {
			m.fate = suspect
		}
		set(key, m)
	}
}

// countLosses leaves out links and empty directories, which would make a disaster look smaller, or tidying look like one.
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
		if k.policyNo != p.No || c != nil && isBare(c) {
			continue
		}
		files := uint64(1)
		if c != nil && !isTorrent(c) {
			files = uint64(c.Files)
		}
		all.add(m, files)
		if l := byRoot[w.rootOf(p, m)]; l != nil {
			l.add(m, files)
		}
	}
	return all, byRoot
}
