package copies

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// Relation is a current comparison of a folder with a copy.
type Relation struct {
	*Comparison
	Copy *Copy
}

// counts reports a copy that has every file of the folder.
func (r *Relation) counts() bool { return r.Holds() && r.Copy.Complete }

// follows reports a copy that is known to be made from the folder, and not the other way round.
func (r *Relation) follows() bool { return r.PolicyNo != 0 && r.Adopted || r.Copy.origin == r.source() }

// relate gives each content its current comparisons. Evicted files that no daemon lists as they were become content without own copies.
func relate(list []*Content, copies map[place]*Copy, rows []*Comparison) []*Content {
	byKey := make(map[string]*Content, len(list))
	for _, c := range list {
		byKey[c.Key] = c
	}
	for _, row := range rows {
		source, x, c := copies[row.source()], copies[row.copied()], byKey[row.Key]
		switch {
		case x == nil || stateOfFolder(x.Summary) != row.copyState:
			continue
		case row.JobNo == 0 && (c == nil || source == nil || stateOfFolder(source.Summary) != row.sourceState):
			continue
		case row.JobNo != 0 && source != nil && keyOfSummary(source.Summary) == row.Key: // it is back, with more than was evicted perhaps
			continue
		case c == nil:
			c = &Content{Key: row.Key, Identity: &pb.ResourceIdentity{TreeFingerprint: string(digestIn(row.Key))}, Name: inventory.NameOf(x.Summary),
				Bytes: x.Summary.GetLogicalBytes(), Files: uint32(row.Same + row.Missing.Count)}
			byKey[c.Key], list = c, append(list, c)
		}
		c.Relations = append(c.Relations, &Relation{row, x})
	}
	return list
}

// Relation is the comparison of one of the content's copies with another copy, by the patterns of a policy; nil if none is current.
func (c *Content) Relation(policyNo int64, from, to *Copy) *Relation {
	for _, r := range c.Relations {
		if r.PolicyNo == policyNo && r.source() == from.place() && r.copied() == to.place() {
			return r
		}
	}
	return nil
}

func (x *Copy) place() place { return place{x.DaemonNo, x.ResourceID} }

// Under is the content with the copies that hold it by the patterns of a policy.
func (c *Content) Under(policyNo int64) *Content {
	return c.Own().with(func(r *Relation) bool { return (r.PolicyNo == policyNo || r.JobNo != 0) && r.counts() })
}

// WithWholeCopies is the content with the copies that, by any comparison, lack nothing of it but system litter.
func (c *Content) WithWholeCopies() *Content {
	return c.Own().with(func(r *Relation) bool { return r.Ignored.Count == 0 && r.counts() })
}

// Own is the content with only the copies of its own identity.
func (c *Content) Own() *Content { return cmp.Or(c.own, c) }

// with adds the copies of the chosen relations.
func (c *Content) with(chosen func(*Relation) bool) *Content {
	if len(c.Relations) == 0 {
		return c
	}
	view := *c
	view.own, view.Copies, view.Pairs, view.Held = c, slices.Clone(c.Copies), nil, nil
	for _, r := range c.Relations {
		if !chosen(r) || slices.ContainsFunc(view.Held, func(other *Relation) bool { return other.Copy == r.Copy }) {
			continue
		}
		view.Held = append(view.Held, r)
		if !slices.Contains(view.Copies, r.Copy) {
			view.Copies = append(view.Copies, r.Copy)
		}
	}
	sortCopies(view.Copies)
	view.judge(c.now, c.maxAge)
	return &view
}

// Exceptions names the files that the copies count without, and what else is in them; "" if there is nothing to say.
func (c *Content) Exceptions() (text string) {
	var said []string
	for _, r := range c.Held {
		for _, part := range []string{r.Exceptions(c.Name, r.Copy.Daemon), r.Additions(c.Name, r.Copy.Daemon)} {
			if part != "" && !slices.Contains(said, part) {
				said, text = append(said, part), text+"; "+part
			}
		}
	}
	return text
}

// Skipped counts the files that a copy lacks because they cannot be copied. Ignored files are not among them.
func (c *Content) Skipped() (n int) {
	for _, r := range c.Held {
		n = max(n, r.Skipped.Count+r.Unfit.Count)
	}
	return n
}

// asShown is the content as lists show it: a copy counts if it does for any policy, or but for system litter.
func (c *Content) asShown() *Content {
	view := c.with(func(r *Relation) bool { return r.JobNo == 0 && (r.counts() || r.keepsBusy()) })
	if view.Verdict == Safe && slices.ContainsFunc(view.Held, (*Relation).keepsBusy) {
		view.Verdict, view.Reason = Unproven, "only earlier versions of its files have a copy"
	}
	view.Reason += view.Ages() + view.Exceptions()
	settled := view.Verdict == Safe || view.Verdict == Rotten
	for _, r := range c.Relations {
		said := slices.ContainsFunc(view.Behind, func(other *Relation) bool { return other.Copy == r.Copy && (other.follows() || !r.follows()) })
		if r.JobNo == 0 && r.Lacking() > 0 && (r.Same > 0 && !settled || r.follows()) && view.listed(r.copied()) == nil && !said {
			view.Behind = slices.DeleteFunc(view.Behind, func(other *Relation) bool { return other.Copy == r.Copy })
			view.Behind = append(view.Behind, r)
		}
	}
	for _, r := range view.Behind {
		view.Reason += fmt.Sprintf("; the copy at %s %s", r.Copy.Daemon, r.Lack(c.Name))
	}
	return view
}

// shown makes one row of each folder: it leaves out the content that is only a copy of other content with files more or less.
// Litter, links and empty folders at the top of a root are left out too, unless they are asked for by name.
func shown(list []*Content, deleted map[string]string) []*Content {
	absorbed, hidden := map[*Copy]bool{}, map[*Content]bool{}
	isHidden := func(c *Content) bool {
		own := c.Own().Copies
		alerts := slices.ContainsFunc(c.Absent, func(a *AbsentCopy) bool { return a.Alert != "" })
		return len(own) > 0 && !alerts && !slices.ContainsFunc(own, func(x *Copy) bool { return !absorbed[x] })
	}
	for _, directed := range []bool{true, false} { // sources first, or a copy with an added file would absorb its source
		for _, c := range list {
			hidden[c] = isHidden(c)
			for _, r := range slices.Concat(c.Held, c.Behind) {
				if (!hidden[c] || r.PolicyNo != 0 && r.Adopted) && r.follows() == directed && KeyOf(r.Copy.identity) != c.Key && r.absorbs() {
					absorbed[r.Copy] = true
				}
			}
		}
	}
	list = slices.DeleteFunc(list, isHidden)
	for _, c := range list {
		c.unasked = len(c.Absent) == 0 && !slices.ContainsFunc(c.Copies, func(x *Copy) bool { return !NoContent(x.Summary) && !IsLitter(x.Summary) })
		if how := deleted[c.Key]; how != "" && c.Verdict == Single && len(c.Absent) == 0 {
			c.Verdict, c.Reason = Kept, fmt.Sprintf("it was %s; %s", how, c.Reason)
		}
	}
	qualify(list)
	return list
}

// absorbs reports a copy that needs no row of its own.
func (r *Relation) absorbs() bool {
	switch {
	case r.Evicted.Count > 0: // those files have no other row
		return false
	case r.Holds():
		return r.follows() || r.Others() == 0
	case r.Copy.Damaged > 0:
		return false
	case r.PolicyNo != 0 && r.Adopted:
		return true
	}
	return r.Others() == 0 && r.Lacking() == r.Missing.Count
}

// IsLitter reports a resource that is system litter by its name, such as @eaDir, lost+found or an editor's lock file.
func IsLitter(s *pb.ResourceSummary) bool {
	name := inventory.NameOf(s)
	return plain(s.GetResource().GetIdentity()) && (folder.IsLitter(name) || s.GetFileCount() <= 1 && folder.IsLock(name, s.GetLogicalBytes()))
}

// IsSideRestore reports an earlier state of a folder that was restored beside it. It is there to be looked at and then removed,
// and the copy still has its versions.
func IsSideRestore(s *pb.ResourceSummary) bool {
	return plain(s.GetResource().GetIdentity()) && (archive.IsRestoredDir(s.GetRelativeDir()) || archive.IsRestoredDir(inventory.NameOf(s)))
}

// NoContent reports an empty folder, one of only special files, or a link or special file at the top of a root.
func NoContent(s *pb.ResourceSummary) bool {
	if onlySpecial(s) {
		return true
	}
	id := s.GetResource().GetIdentity()
	if s.GetBackendState() == pb.BackendState_BACKEND_STATE_ERROR {
		return id.GetTreeFingerprint() == archive.StrayFingerprint(s.GetResource().GetResourceId())
	}
	return IsBare(s)
}

// IsBare reports those of them that can be copied.
func IsBare(s *pb.ResourceSummary) bool {
	empty := s.GetFileCount() == 0 && s.GetLogicalBytes() == 0 && s.GetUncarriedCount() == 0
	return hasTree(s) && plain(s.GetResource().GetIdentity()) && (empty || archive.IsLink(s))
}

// Verified reports whether every file of a listed folder was read at some time, and none of those has changed since.
func Verified(tx store.Reader, daemonNo int64, m *pb.ResourceSummary) (bool, error) {
	k, err := selectKnown(tx, place{daemonNo, m.GetResource().GetResourceId()}, true)
	state := stateOf(m, k.report)
	return !k.wholeAt.IsZero() && (state == stateAsRead || state == stateTouched), err
}

// keepComparisons is how long one is kept whose folders are gone.
const keepComparisons = 30 * 24 * time.Hour

// Prune deletes the comparisons of folders that are gone, and returns how many.
func (s *Service) Prune(ctx context.Context) (n int, err error) {
	err = s.store.Update(ctx, "prune comparisons", func(tx *store.Tx) error {
		deleted, err := pruneComparisons(tx, tx.Now().Add(-keepComparisons))
		n = int(deleted)
		return err
	})
	return n, err
}
