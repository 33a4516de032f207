package copies

import (
	"cmp"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/fault"
)

// Original follows the claims from a copy back to its folder at a daemon; zero if they lead to none.
func (c Claims) Original(at Location, daemonNo int64) Location {
	queue := []Location{at}
	for i := 0; i < len(queue); i++ {
		for _, claim := range c.To[queue[i]] {
			if claim.Source.DaemonNo == daemonNo {
				return claim.Source
			}
			if !slices.Contains(queue, claim.Source) {
				queue = append(queue, claim.Source)
			}
		}
	}
	return Location{}
}

// restoreDir is where at a daemon the folder of a keeper belongs; root is "" if nothing says so.
// Invalid: it may belong in several places, so the user must choose.
func (c *catalog) restoreDir(from *Keeper, daemonNo int64, w RestoreWish) (root, dir string, err error) {
	known := cmp.Or(from.home, from.location())
	ownRoot, dir := known.Dir()
	if w.Root != "" {
		return w.Root, dir, nil
	}
	if mixed := c.claims.Mixed[from.location()]; mixed != "" && !w.Beside {
		return "", "", fault.Field("root", "is required, because the copy at %s or its versions may have files of %s; "+
			"restore beside the folder to look at them first", from.Daemon.Name, mixed)
	}
	if root, dir := c.claims.Original(from.location(), daemonNo).Dir(); c.root(daemonNo, root) != nil {
		return root, dir, nil
	}
	if from.asked.DaemonNo == daemonNo && from.asked.Path != "" {
		return from.asked.Path, dir, nil
	}
	twin := c.sameRoot(known.DaemonNo, ownRoot, daemonNo)
	// The ID of a target's only root says little about where a folder came from.
	if twin != "" && (from.home.Path != "" || len(c.roots[from.Daemon.No]) > 1) {
		return twin, dir, nil
	}
	there := slices.DeleteFunc(slices.Clone(c.byName[inventory.NameOf(from.Summary)]), func(k *Keeper) bool {
		return k.Daemon.No != daemonNo || !k.isContent()
	})
	switch roots := c.roots[daemonNo]; {
	case len(there) > 1:
		return "", "", fault.Field("root", "is required, because the copy may be that of %q or of %q", there[0].location().Path, there[1].location().Path)
	case len(there) == 1:
		return there[0].Summary.GetContentRootId(), there[0].Summary.GetRelativeDir(), nil
	case len(roots) == 1:
		return roots[0].GetRootId(), dir, nil
	}
	return twin, dir, nil
}

// sameRoot is the root of another daemon with the path of a root, or else with its ID; "" if it has none.
func (c *catalog) sameRoot(daemonNo int64, id string, otherNo int64) string {
	where, roots := c.root(daemonNo, id).GetPath(), c.roots[otherNo]
	if i := slices.IndexFunc(roots, func(e *pb.StorageEntry) bool { return where != "" && e.GetPath() == where }); i >= 0 {
		return roots[i].GetRootId()
	}
	return c.root(otherNo, id).GetRootId()
}
