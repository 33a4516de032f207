package attention

import (
	"context"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// destinationBack looks for the roots of the daemon's backups. On an empty replacement they are not missing, but no longer exist.
func (e archiveEnd) destinationBack(ctx context.Context, d *daemonFacts) (notify.Ending, error) {
	disk := "the disk of " + d.Name
	ending, err := e.diskBack(ctx, d, "", disk, disk)
	if err != nil || ending.Outcome == "" {
		return ending, err
	}
	roots, err := e.v.src.Archive.Inventory.Storage(ctx, d.ID)
	exists := map[string]bool{}
	for _, root := range roots {
		exists[root.Entry.GetRootId()] = true
	}
	lacking := 0
	for _, p := range e.facts.policiesOf(d) {
		if p.Rule.Backup != nil && p.Rule.On[0].Daemon == d.ID && !exists[p.Rule.On[0].Root] {
			lacking++
		}
	}
	if lacking > 0 {
		ending = removed(disk+" can be used again, but it lacks "+human.Count(lacking, "backup"),
			"Those that are turned on are copied there again; `signalbox folders list` shows how far they are.")
		ending.IsBack = true
	}
	return ending, err
}
