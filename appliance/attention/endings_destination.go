package attention

import (
	"context"
	"strings"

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
	var steps []string
	for _, p := range e.facts.policiesOf(d) {
		if p.Rule.Backup != nil && p.Rule.On[0].Daemon == d.ID && !exists[p.Rule.On[0].Root] {
			steps = append(steps, "`"+p.Rule.Backup.AddCommand()+"`")
		}
	}
	if len(steps) > 0 {
		ending = removed(disk+" can be used again, but it lacks "+human.Count(len(steps), "backup"),
			"Nothing is copied there until you run "+strings.Join(steps, " and ")+".")
		ending.IsBack = true
	}
	return ending, err
}
