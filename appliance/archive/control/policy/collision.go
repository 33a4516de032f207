package policy

import (
	"context"
	"path"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/store"
)

// Folders of one name in different roots can have the same destination. The copy there belongs to one of them.

// owner is another folder that a copy belongs to; nil if there is none. Between the policies of two daemons, rival decides.
func (pl *planner) owner(source, x *copies.Copy) *copies.Copy {
	for _, other := range pl.folders.byName[inventory.NameOf(x.Summary)] {
		if spotOf(other) == spotOf(source) || other.DaemonNo == x.DaemonNo {
			continue
		}
		isBackedUp := slices.ContainsFunc(pl.backupsFrom(other), func(b backups.Status) bool {
			return b.To.No == x.DaemonNo && b.TargetRoot == x.Summary.GetContentRootId()
		})
		isAdopted := x.MadeFrom(other) || slices.ContainsFunc(pl.folders.byCopy[spotOf(x)], func(r *copies.Comparison) bool {
			return spot{r.DaemonNo, r.ResourceID} == spotOf(other)
		})
		if isBackedUp || isAdopted && other.DaemonNo == source.DaemonNo && !x.MadeFrom(source) {
			return other
		}
	}
	return nil
}

// collision is the problem of a folder whose place at a daemon belongs to another.
func collision(source, owner *copies.Copy, target string) outcome {
	o := problemf("%q collides with %q, to which the folder of that name at %s belongs; rename one of the two at its source",
		source.Daemon+":"+batch.PathOf(source.Summary), owner.Daemon+":"+batch.PathOf(owner.Summary), target)
	o.kind = nameCollision
	return o
}

// borrowedCopy is the collision of a folder that only happens to equal the copy of another.
func (pl *planner) borrowedCopy(c *copies.Content, source *copies.Copy) (_ outcome, found bool) {
	for _, x := range c.Copies {
		if owner := pl.owner(source, x); owner != nil && x.DaemonNo != source.DaemonNo && !isTorrent(c) {
			return collision(source, owner, x.Daemon), true
		}
	}
	return outcome{}, false
}

// Review implements batch.Warden. It drops a first copy whose destination has been taken since the plan, so that the planner sees the two
// folders before they are mixed.
func (s *Service) Review(ctx context.Context, it *batch.Item, preview *preflight.Preview) (dropped bool, err error) {
	if it.Request.Operation != transfer || !isFolderKey(it.Content) || it.Request.AddOnly {
		return false, nil
	}
	to := preview.Draft.GetDestination()
	place := path.Join(to.GetRelativeDir(), preview.Draft.GetSource().GetIdentity().GetDisplayName())
	err = s.o.Store.View(ctx, func(tx store.Reader) (err error) {
		dropped, err = selectMadeByJob(tx, spot{it.TargetNo, archive.FolderID(to.GetContentRootId(), place)})
		return err
	})
	if err != nil || !dropped {
		return false, err
	}
	return true, s.update(ctx, func(tx *store.Tx, _ *world) error { return batch.Drop(tx, it.BatchNo, it.No) })
}
