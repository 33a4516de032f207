package policy

import (
	"fmt"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/held"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

func heldRemovals(tx store.Reader) (items []held.Item, err error) {
	removals, err := copies.Removals(tx)
	for _, r := range removals {
		if r.State != copies.RemovalHeld {
			continue
		}
		detail := fmt.Sprintf("%s gone from %s, perhaps evicted; skip keeps the copies, run removes them", human.Count(r.Files.Count, "file"), r.Daemon)
		items = append(items, held.Item{ID: r.ID, Kind: held.Removal, Name: r.Name, Detail: detail, DueAt: r.HeldAt})
	}
	return items, err
}

func heldVersions(tx store.Reader) (items []held.Item, err error) {
	list, err := copies.UndecidedVersions(tx)
	for _, h := range list {
		detail := fmt.Sprintf("old versions of %s at %s, perhaps evicted; skip keeps them, run lets them expire", h.Files.Text(h.Name), h.Daemon)
		items = append(items, held.Item{ID: h.ID, Kind: held.Removal, Name: h.Name, Detail: detail, DueAt: h.HeldAt})
	}
	return items, err
}

func (s *Service) decideRemoval(tx *store.Tx, it held.Item, d held.Decision) error {
	state := copies.RemovalSkipped
	if d.Run {
		state = copies.RemovalApproved
	}
	s.o.Queue.Changed(tx)
	found, err := s.o.Copies.DecideRemoval(tx, it.ID, state)
	if err == nil && !found {
		return held.ErrGone
	}
	return err
}

func loadRemovals(tx store.Reader) (map[spot][]*copies.Removal, error) {
	removals, err := copies.Removals(tx)
	bySource := map[spot][]*copies.Removal{}
	for _, r := range removals {
		source := spot{r.DaemonNo, r.ResourceID}
		bySource[source] = append(bySource[source], r)
	}
	return bySource, err
}

// removal is the oldest removal in a state from a folder of the policy's source; nil if there is none.
func (pl *planner) removal(resourceID string, state copies.RemovalState) *copies.Removal {
	if len(pl.restore.removals) == 0 {
		return nil
	}
	for _, r := range pl.restore.removals[spot{pl.machine(pl.p.Rule.Source).No, resourceID}] {
		if r.State == state {
			return r
		}
	}
	return nil
}

// sourceID is the resource that the content is or was at the policy's source.
func (pl *planner) sourceID(c *copies.Content) string {
	if source := pl.p.source(c); source != nil {
		return source.ResourceID
	}
	return pl.members[heldKey{pl.p.No, c.Key}].resourceID
}

// keptAsEvicted reports a folder that had left its source after a restore, and that a user has declared evicted.
func (pl *planner) keptAsEvicted(c *copies.Content) bool {
	return pl.dropped(pl.p, c) && pl.removal(pl.sourceID(c), copies.RemovalSkipped) != nil
}

// holdRemoval makes a folder unmet while a user has to decide about its missing files. Its steps go on, because they leave those alone.
func (d *Decision) holdRemoval(r *copies.Removal) {
	if r == nil {
		return
	}
	why := fmt.Sprintf("%s lacks %s, which may have been evicted after the backup that the server was restored from; "+
		"`signalbox held skip %[3]s` keeps them as evicted, and `signalbox held run %[3]s` treats them as deleted", r.Daemon, r.Files.Text(r.Name), r.ID)
	if d.Verdict == Unmet {
		why += "; " + d.Why
	}
	d.Verdict, d.Why = Unmet, why
}
