package policy

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/store"
)

// Folders of one name in different roots, or on different machines, can have the same destination. The copy there belongs to one
// of them (docs/dev/folders.md).

// destination is where a policy puts the copy of a folder at a daemon; zero if it puts none there.
func (w *world) destination(p *Policy, source copies.Location, target *batch.Machine) copies.Location {
	if target.No == source.DaemonNo || !w.mayCopyTo(p, target) {
		return copies.Location{}
	}
	named := ""
	for _, place := range slices.Concat(p.Rule.On, p.Rule.To) {
		if place.Daemon == target.ID {
			named = place.Root
		}
	}
	sourceRoot, dir := source.Dir()
	root, _ := w.targetRoot(target, named, sourceRoot)
	if root == "" {
		return copies.Location{}
	}
	return copies.Location{DaemonNo: target.No, Path: path.Join(root, dir, path.Base(source.Path))}
}

// policyOf is the policy that keeps a claimed copy; nil if none does.
func (w *world) policyOf(c copies.Claim) *Policy {
	target := w.machines[c.Copy.DaemonNo]
	for _, q := range w.policies {
		selects := w.machine(q.Rule.Source).No == c.Source.DaemonNo && q.Rule.Selection.Fits(c.Source.Summary())
		if selects && target != nil && w.destination(q, c.Source, target) == c.Copy {
			return q
		}
	}
	return nil
}

// exists reports a folder that is listed, or may only be waiting to be hashed.
func (w *world) exists(at copies.Location) bool {
	unhashed := w.unhashed[at.DaemonNo]
	return w.occupant(at.DaemonNo, at.Path).Copy != nil || unhashed.Others > 0 ||
		slices.ContainsFunc(unhashed.Named, func(r *pb.ResourceSummary) bool { return batch.PathOf(r) == at.Path })
}

// priorClaims are those that go before the claim of one of the policy's folders: the older ones, or all others if the copy is mixed.
func (pl *planner) priorClaims(source, at copies.Location) (list []copies.Claim) {
	for _, c := range pl.claims.To[at] {
		switch {
		case c.Source == source && pl.claims.Mixed[at] == "":
			return list
		case c.Source == source:
		case c.Source.DaemonNo == source.DaemonNo, pl.competes(c, source):
			list = append(list, c)
		}
	}
	return list
}

// competes judges the claim of another machine, which may only have relayed the folder, or been replaced by this one.
func (pl *planner) competes(c copies.Claim, source copies.Location) bool {
	q := pl.policyOf(c)
	if q == nil || pl.claims.Chained(c.Source, source) {
		return false
	}
	target := pl.machines[c.Copy.DaemonNo].ID
	return q.Rule.names(target) || !pl.p.Rule.names(target)
}

// supersedes reports whether a folder takes over a copy that no policy updates from its former source any more: the copy is gone, or
// the folder has most of its files, as after a move to another root.
func (pl *planner) supersedes(source copies.Location, c copies.Claim) bool {
	if pl.exists(c.Source) && pl.policyOf(c) != nil {
		return false
	}
	ours, copied := pl.occupant(source.DaemonNo, source.Path), pl.occupant(c.Copy.DaemonNo, c.Copy.Path)
	if ours.Copy == nil || copied.Copy == nil {
		return !pl.exists(c.Copy) && !pl.machines[c.Copy.DaemonNo].Away.Disk
	}
	r := ours.Content.Relation(pl.p.No, ours.Copy, copied.Copy)
	alike := ours.Content == copied.Content || r != nil && r.Alike
	return alike && !(pl.p.Rule.Refresh && pl.evictedNamesake(ours, c.Source.DaemonNo))
}

// evictedNamesake reports whether a policy has evicted another folder of the same name at a daemon.
func (w *world) evictedNamesake(of copies.Member, daemonNo int64) bool {
	for _, list := range w.givenUp {
		for _, g := range list {
			if g.daemonNo == daemonNo && g.name == of.Content.Name && (spot{g.daemonNo, g.resourceID}) != spotOf(of.Copy) {
				return true
			}
		}
	}
	return false
}

// owner is the claim that keeps one of the policy's folders from writing to a location.
func (pl *planner) owner(source, at copies.Location) (_ copies.Claim, found bool) {
	for _, c := range pl.priorClaims(source, at) {
		if !pl.supersedes(source, c) {
			return c, true
		}
	}
	c, planned := pl.claiming[at]
	return c, planned && c.Source != source
}

// collision is the problem of a folder whose destination belongs to another.
func (pl *planner) collision(c *copies.Content, at copies.Location) (_ outcome, found bool) {
	source := pl.p.source(c)
	if source == nil || isTorrent(c) {
		return outcome{}, false
	}
	owner, found := pl.owner(source.Location(), at)
	if !found {
		return outcome{}, false
	}
	target := pl.machines[at.DaemonNo].Name
	state, remedy := "belongs to the latter", "rename one of the two at its source"
	if pl.claims.Mixed[at] != "" {
		state = "may have files of both"
	}
	if !pl.exists(owner.Source) || pl.policyOf(owner) == nil {
		remedy = "rename the former at its source, or the copy at " + target
	}
	o := problemf("%s collides with %s and is not copied: %s %s; %s", source.Location().Label(source.Daemon), owner.Label(), at.Label(target), state, remedy)
	o.kind = nameCollision
	return o, true
}

// borrowedCopy is the collision of a folder that only happens to equal the copy of another, whose next refresh may replace the files.
func (pl *planner) borrowedCopy(c *copies.Content, source *copies.Copy) (_ outcome, found bool) {
	for _, x := range c.Copies {
		owner, found := pl.owner(source.Location(), x.Location())
		if !found || x == source || !pl.exists(owner.Source) {
			continue
		}
		if q := pl.policyOf(owner); q != nil && q.Rule.Refresh && q.Rule.GiveUp == nil {
			return pl.collision(c, x.Location())
		}
	}
	return outcome{}, false
}

// displaced reports a transfer whose copy another folder has overwritten since, which explains why its files are missing there.
func (pl *planner) displaced(c *copies.Content, a attempt) bool {
	source, target := pl.p.source(c), pl.machines[a.targetNo]
	if source == nil || target == nil {
		return false
	}
	return pl.claims.Mixed[pl.destination(pl.p, source.Location(), target)] != "" && pl.commits.Overwritten(a.jobNo)
}

// stillOwned reports a copy that its first source still needs under its present name.
func (w *world) stillOwned(at copies.Location) bool {
	for _, c := range w.claims.To[at] {
		if w.policyOf(c) != nil {
			return w.exists(c.Source) && w.claims.Mixed[at] == ""
		}
	}
	return false
}

// destinations yields each folder that the policy selects with each location that it may be copied to.
func (pl *planner) destinations(yield func(source, at copies.Location) bool) {
	sourceNo := pl.machine(pl.p.Rule.Source).No
	folders := slices.Clone(pl.unhashed[sourceNo].Named)
	for at, m := range pl.folders.byID {
		if at.daemonNo == sourceNo && !copies.NoContent(m.Copy.Summary) {
			folders = append(folders, m.Copy.Summary)
		}
	}
	for _, f := range folders {
		if !pl.p.Rule.Selection.Fits(f) {
			continue
		}
		source := copies.Location{DaemonNo: sourceNo, Path: batch.PathOf(f)}
		for _, m := range pl.daemons {
			at := pl.destination(pl.p, source, m)
			if at.Path != "" && !yield(source, at) {
				return
			}
		}
	}
}

// supersededClaims are to be deleted, so that later edits do not undo a takeover.
func (pl *planner) supersededClaims() (list []copies.Claim) {
	for source, at := range pl.destinations {
		for _, c := range pl.priorClaims(source, at) {
			if pl.supersedes(source, c) {
				list = append(list, c)
			}
		}
	}
	return append(list, pl.movedClaims()...)
}

// movedClaims are those that a folder has left behind in its former root. It keeps its copy although that is not its destination, and
// a restore must take it to its new root. A folder that has vanished with its disk has not moved.
func (pl *planner) movedClaims() (list []copies.Claim) {
	sourceNo := pl.machine(pl.p.Rule.Source).No
	for at, claims := range pl.claims.To {
		for _, c := range claims {
			if len(claims) < 2 || c.Source.DaemonNo != sourceNo || pl.claims.Mixed[at] != "" || pl.exists(c.Source) {
				continue
			}
			if root := pl.rootAt(c.Source); root.GetError() != nil || c.MadeBefore(root) {
				continue
			}
			if pl.twinOf(c) != nil {
				list = append(list, c)
			}
		}
	}
	return list
}

// twinOf is another of the policy's folders that has a claim to the same copy, and equals it; nil if there is none.
func (pl *planner) twinOf(c copies.Claim) *copies.Copy {
	copied := pl.occupant(c.Copy.DaemonNo, c.Copy.Path)
	for _, other := range pl.claims.To[c.Copy] {
		m := pl.occupant(other.Source.DaemonNo, other.Source.Path)
		if other.Source != c.Source && m.Copy != nil && m.Content == copied.Content && m.Copy.DaemonID == pl.p.Rule.Source && pl.p.selects(m.Copy) {
			return m.Copy
		}
	}
	return nil
}

// contested are the copies whose versions may have the only backup of a colliding folder.
func (w *world) contested() map[copies.Location]bool {
	all := map[copies.Location]bool{}
	for at := range w.claims.Mixed {
		all[at] = true
	}
	for _, p := range w.policies {
		pl := w.planner(p)
		for source, at := range pl.destinations {
			if _, found := pl.owner(source, at); found {
				c := w.occupant(source.DaemonNo, source.Path).Content
				all[at] = all[at] || c == nil || c.Under(p.No).At(at.DaemonNo) == nil
			}
		}
	}
	return all
}

// mixedNote is "" unless several folders have written to the copy.
func (w *world) mixedNote(x *copies.Copy) string {
	sources := w.claims.Mixed[x.Location()]
	if sources == "" {
		return ""
	}
	return fmt.Sprintf("the copy at %s or its versions may have files of %s, so no version expires", x.Daemon, sources)
}

// dropIfColliding takes a transfer out of the queue if another folder has claimed its destination since it was planned.
func (s *Service) dropIfColliding(ctx context.Context, it *batch.Item, preview *preflight.Preview) (dropped bool, err error) {
	if it.Request.Operation != transfer || !isFolderKey(it.Content) {
		return false, nil
	}
	to := preview.Draft.GetDestination()
	name := preview.Draft.GetSource().GetIdentity().GetDisplayName()
	ours := copies.Claim{Copy: copies.Location{DaemonNo: it.TargetNo, Path: path.Join(to.GetContentRootId(), to.GetRelativeDir(), name)},
		Source: copies.Location{DaemonNo: it.SourceNo, Path: preview.Baseline.SourcePath}}
	if rival, err := s.hasRival(ctx, ours); err != nil || !rival {
		return false, err
	}
	w, err := s.load(ctx, anyWorld)
	if err != nil {
		return false, err
	}
	p, _ := w.find(it.Request.Origin.Policy.String())
	if p == nil || p.Rule.Source != it.Request.Source {
		return false, nil
	}
	if _, found := w.planner(p).owner(ours.Source, ours.Copy); !found {
		return false, nil
	}
	return true, s.update(ctx, func(tx *store.Tx, _ *world) error {
		err := batch.Drop(tx, it.BatchNo, it.No)
		if w.claims.Mixed[ours.Copy] != "" {
			return err
		}
		return cmp.Or(err, copies.DeleteClaim(tx, ours)) // its preview has recorded files that will not arrive
	})
}

// hasRival reports another claim to the copy from the source of any policy. It spares most transfers a load of all content.
func (s *Service) hasRival(ctx context.Context, ours copies.Claim) (found bool, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		w, err := loadPolicies(tx)
		if err != nil {
			return err
		}
		claims, err := copies.ClaimsTo(tx, ours.Copy)
		for _, c := range claims {
			ofPolicy := slices.ContainsFunc(w.policies, func(p *Policy) bool { return w.machine(p.Rule.Source).No == c.Source.DaemonNo })
			found = found || ofPolicy && c.Source != ours.Source
		}
		return err
	})
	return found, err
}
