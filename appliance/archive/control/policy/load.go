package policy

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/kit/date"
	"signalbox/store"
)

// loadPolicies reads the part of the world that does not grow with the content.
func loadPolicies(tx store.Reader) (w *world, err error) {
	w = &world{now: tx.Now()}
	if w.policies, err = selectPolicies(tx); err != nil {
		return w, err
	}
	if w.listed, err = selectListed(tx); err != nil {
		return w, err
	}
	w.machines, err = batch.Machines(tx)
	return w, err
}

// loadHistory reads what was and is being done, to all content or to that of the key.
func (w *world) loadHistory(tx store.Reader, key string) (err error) {
	if w.attempts, err = selectAttempts(tx, key); err != nil {
		return err
	}
	if w.givenUp, err = selectGivenUp(tx, key); err != nil {
		return err
	}
	if w.holds, err = selectHeldStates(tx, key); err != nil {
		return err
	}
	if w.members, err = selectMembers(tx, key); err != nil {
		return err
	}
	if w.absent, err = copies.Absences(tx, key); err != nil {
		return err
	}
	if w.restores, err = backups.RestoredSince(tx, w.now.Add(-restoredStays)); err != nil {
		return err
	}
	w.open, w.reserved, err = selectOpenJobs(tx)
	return err
}

// load reads the whole world as of one moment. first sees its policies before the rest is read, and may refuse.
func (s *Service) load(ctx context.Context, first func(store.Reader, *world) error) (w *world, err error) {
	routes, err := s.o.Routes.List(ctx, false)
	if err != nil {
		return nil, err
	}
	activity := s.o.Backups.Activity()
	err = s.view(ctx, func(tx store.Reader, read *world) (err error) {
		w = read
		w.clockBehind = date.Behind(s.o.Clock)
		if err := first(tx, w); err != nil {
			return err
		}
		if w.backups, err = s.o.Backups.StatusesIn(tx, activity); err != nil {
			return err
		}
		w.setRoutes(routes)
		w.roots = map[int64][]*pb.StorageEntry{}
		w.unhashed, w.capabilities = map[int64]inventory.Unhashed{}, map[int64][]string{}
		for no := range w.machines {
			can, err := registry.DaemonCapabilities(tx, no)
			w.capabilities[no] = can
			if err == nil {
				w.unhashed[no], err = inventory.SelectUnhashed(tx, no)
			}
			if err != nil {
				return err
			}
			list, err := inventory.SelectStorage(tx, no)
			if err != nil {
				return err
			}
			for _, e := range list {
				if e.Entry.GetRootKind() == pb.RootKind_ROOT_KIND_CONTENT {
					w.roots[no] = append(w.roots[no], e.Entry)
				}
			}
		}
		if w.contents, err = copies.Load(tx, w.now, 0); err != nil {
			return err
		}
		linkGroups(w.contents, w.contents)
		rows, err := copies.Comparisons(tx)
		if err != nil {
			return err
		}
		w.indexFolders(rows)
		if w.whereabouts, err = copies.WatchedEvictions(tx); err != nil {
			return err
		}
		if w.commits, err = batch.SelectCommits(tx); err != nil {
			return err
		}
		if w.restoredSources, err = selectRestoredSources(tx); err != nil {
			return err
		}
		if w.purgedTorrents, err = selectPurgedTorrents(tx); err != nil {
			return err
		}
		if w.delays, err = batch.LoadDelays(tx); err != nil {
			return err
		}
		if w.shortfalls, err = selectShortfalls(tx); err != nil {
			return err
		}
		return w.loadHistory(tx, "")
	})
	if err == nil {
		w.followFolders()
		s.waits.note(w)
		w.unstored = map[int64][]memberChange{}
		for _, p := range w.policies {
			w.unstored[p.No] = w.track(p)
		}
	}
	return w, err
}
