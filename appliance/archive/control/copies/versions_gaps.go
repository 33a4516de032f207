package copies

import (
	"fmt"
	"math"
	"time"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/human"
)

// shortfall is how a copy differs from what its source last had.
type shortfall struct {
	files int // that do not come back; unknownFiles if they cannot be counted
	// leftovers are files that it has although the source, which had most of its others, lacked them.
	leftovers int
	gaps      []string
	// unexplained has those of the gaps that the last comparison does not show.
	unexplained []string
}

const unknownFiles = math.MaxInt32

// lastComparison is that of a copy with its source; nil if no policy has made one.
func (c *catalog) lastComparison(k *Keeper) (own *Comparison) {
	for _, r := range c.compared[k.location().place()] { // the newest is last
		if r.copied() == k.location().place() && (k.parent == nil || r.DaemonNo == k.parent.No) {
			own = r
		}
	}
	return own
}

// shortfall is about a restore as of a time, or of the latest state for the zero time. While the source exists, a copy that differs from
// it is the very reason for a restore, so only one whose source is gone can fall short.
func (c *catalog) shortfall(k *Keeper, at time.Time) (s shortfall) {
	name := inventory.NameOf(k.Summary)
	add := func(files int, format string, args ...any) {
		s.files = max(s.files, files)
		s.gaps = append(s.gaps, fmt.Sprintf("the copy of %s at %s ", name, k.Daemon.Name)+fmt.Sprintf(format, args...))
	}
	if k.corrupt > 0 {
		add(k.corrupt, "has %s", human.Count(k.corrupt, "corrupt file"))
	}
	s.files = max(s.files, k.damage.files()) // the preview names them
	own := c.lastComparison(k)
	if own != nil && own.Same >= own.Leftovers.Count {
		s.leftovers = own.Leftovers.Count
	}
	if own != nil && own.Extra.Count > 0 && c.tampered[k.Daemon.No] {
		s.leftovers += own.Extra.Count
		add(0, "also has %s that another program has put there, which may come back too", own.Extra.Text(name))
	}
	if own == nil || c.byPlace[own.source()] != nil || !at.IsZero() && at.Before(own.ComparedAt) {
		return s
	}
	last := own
	for _, r := range c.compared[own.source()] {
		if r.source() == own.source() {
			last = r
		}
	}
	d := own.Difference
	switch {
	case keyOfSummary(k.Summary) == last.Key: // it may have caught up since it was compared
		d = folder.Difference{Skipped: d.Skipped, Captured: d.Captured}
	case own.copyState != stateOfFolder(k.Summary):
		add(d.Lacking()+max(d.Same-int(k.Summary.GetFileCount()), 1), "has changed since it was compared with its source, and may lack files")
		s.unexplained = append(s.unexplained, s.gaps[len(s.gaps)-1])
	case own.Key != last.Key:
		add(unknownFiles, "may be out of date: it was not compared with the source's last state")
	}
	if text := d.Gaps(name); text != "" {
		add(d.Lacking(), "%s", text)
	}
	return s
}
