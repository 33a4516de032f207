package copies

import (
	"context"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// directoryPatience is how long a restore waits to hear whether its directory is there.
const directoryPatience = 10 * time.Second

// checkDirectory refuses a restore into a backed-up directory that is missing. The daemon is asked, because a user restores just after
// deleting the directory or creating it again, and its last report is older than that.
func (s *Service) checkDirectory(ctx context.Context, c *catalog, to *Machine) error {
	root := archive.RootIDOf(to.Name)
	dir, isBackedUp := archive.BackedUpDirectory(to.Name, root, c.root(to.No, root).GetPath())
	if !isBackedUp || !to.Online {
		return nil
	}
	patient, cancel := context.WithTimeout(ctx, directoryPatience)
	defer cancel()
	responded := s.askScope(patient, to, pb.InventoryScope_INVENTORY_SCOPE_STORAGE) == nil
	isAway, isUnreadable, err := s.rootState(ctx, to, root)
	switch {
	case err != nil:
		return err
	case isAway && isUnreadable && responded:
		return fault.New(fault.Unavailable, "%s is missing or was replaced; if its disk is not mounted, mount it; %s; to restore it elsewhere, "+
			"name another daemon with --to", dir, dir.IfDeleted())
	case isAway || to.Away.Disk: // a daemon connects anew when its directory is back
		return fault.Wrap(fault.Unavailable, errStillListing, "%s was missing, and its daemon has not reported it back yet; try again later", dir)
	}
	return nil
}

// rootState is what a daemon has last said of a root in a heartbeat, and in its list of roots.
func (s *Service) rootState(ctx context.Context, m *Machine, root string) (isAway, isUnreadable bool, err error) {
	err = s.store.View(ctx, func(tx store.Reader) error {
		away, err := registry.DisksAway(tx)
		if err != nil {
			return err
		}
		_, isAway = away[m.No]
		roots, err := inventory.SelectStorage(tx, m.No)
		for _, r := range roots {
			if r.Entry.GetRootId() == root {
				isUnreadable = r.Entry.GetError() != nil
			}
		}
		return err
	})
	return isAway, isUnreadable, err
}
