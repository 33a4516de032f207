package copies

import (
	"context"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/store"
)

// update says how far a copy had followed its source by some time. It is zero for one that no job is known to have made.
type update struct {
	state    string    // the fingerprint that the source had at the last transfer; may be empty
	copiedAt time.Time // when the last transfer of that state to any copy began
	// followedAt is the last transfer, rename or emptying that this copy knows of. The latter two change none of its files.
	followedAt time.Time
}

func (s *Service) lastUpdates(ctx context.Context, keepers []*Keeper, by time.Time) (map[*Keeper]update, error) {
	updates, latest := map[*Keeper]update{}, map[string]time.Time{}
	err := s.store.View(ctx, func(tx store.Reader) error {
		for _, k := range keepers {
			u, err := lastUpdate(tx, k, by)
			if err != nil {
				return err
			}
			updates[k], latest[u.state] = u, latestOf(latest[u.state], u.copiedAt)
		}
		return nil
	})
	for k, u := range updates {
		if u.state != "" {
			u.copiedAt = latest[u.state]
			updates[k] = u
		}
	}
	return updates, err
}

// lastUpdate looks under the former names of the folder too.
func lastUpdate(tx store.Reader, k *Keeper, by time.Time) (last update, err error) {
	ids := []string{k.ResourceID()}
	for _, name := range k.formerNames {
		ids = append(ids, Location{k.Daemon.No, path.Join(path.Dir(FolderPath(k.Summary)), name)}.ResourceID())
	}
	var followedAt time.Time
	for _, id := range ids {
		u, err := selectLastTransfer(tx, k, id, by)
		if err != nil {
			return last, err
		}
		renamedAt, err := selectRenamedAt(tx, k.Daemon.No, id, by)
		if err != nil {
			return last, err
		}
		if u.copiedAt.After(last.copiedAt) {
			last = u
		}
		followedAt = latestOf(followedAt, u.copiedAt, renamedAt)
	}
	if recorded := k.recorded.GetCopiedAt(); last.copiedAt.IsZero() && recorded != nil { // an earlier server has made the copy
		last.copiedAt = recorded.AsTime()
		followedAt = latestOf(followedAt, last.copiedAt)
	}
	if a := archive.AbsenceAt(k.recorded, by); archive.IsEmptied(a) {
		followedAt = latestOf(followedAt, a.GetSince().AsTime())
	}
	last.followedAt = followedAt
	return last, nil
}

// undateHeld forgets the recorded time of each copy that has taken the new files of a held refresh and has yet to record that hold.
// Its daemon would date it by that job, although its other files may be the oldest of all.
func (s *Service) undateHeld(ctx context.Context, c *catalog, copies []*Keeper) error {
	return s.store.View(ctx, func(tx store.Reader) error {
		for _, k := range copies {
			own := c.lastComparison(k)
			isBehind := own != nil && own.Lacking()+own.Deleted.Count > 0
			if len(copies) == 1 || !isBehind || !k.terms.Refresh || k.recorded.GetCopiedAt() == nil || k.recorded.GetHeldSince() != nil {
				continue
			}
			onlyAdded, err := selectOnlyAdded(tx, k.Daemon.No, own.ResourceID)
			if err != nil {
				return err
			}
			if onlyAdded {
				k.recorded.CopiedAt = nil
			}
		}
		return nil
	})
}

func latestOf(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
