package policy

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
)

// restoreCandidate is a copy that lost content could be restored from.
type restoreCandidate struct {
	*copies.Copy
	// difference is how the copy stands to the last known state of its source.
	difference folder.Difference
	// uncompared means that the difference is to an earlier state, or is not known.
	uncompared bool
}

// compareState is negative if a is nearer to the source's last state. A file that does not come back is worse than a deleted one
// that does.
func compareState(a, b restoreCandidate) int {
	return cmp.Or(
		trueLast(a.uncompared, b.uncompared),
		a.difference.Lacking()-b.difference.Lacking(),
		a.difference.Unfit.Count-b.difference.Unfit.Count,
		a.difference.Deleted.Count-b.difference.Deleted.Count,
	)
}

func trueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// restoreFrom is the best copy of a member that can be read now, with what the user should know about it; nil if there is none.
// One that was changed outside is chosen only if there is no other.
func (pl *restorePlanner) restoreFrom(own *copies.Content, m member, targetNo int64) (_ *copies.Copy, gaps []string) {
	list := slices.DeleteFunc(pl.restoreCandidates(own, m), func(x restoreCandidate) bool {
		return !x.Sound() || x.DaemonNo == targetNo || x.DaemonID == pl.p.Rule.Source
	})
	slices.SortStableFunc(list, func(a, b restoreCandidate) int {
		return cmp.Or(
			trueLast(pl.changed[a.Location()] != "", pl.changed[b.Location()] != ""),
			compareState(a, b),
			pl.diskLosses(a.Copy)-pl.diskLosses(b.Copy),
			a.difference.Extra.Count-b.difference.Extra.Count,
			trueLast(!pl.p.Rule.names(a.DaemonID), !pl.p.Rule.names(b.DaemonID)),
		)
	})
	i := slices.IndexFunc(list, func(x restoreCandidate) bool { return x.Online })
	if i < 0 {
		return nil, nil
	}
	for _, x := range list {
		if text := pl.changed[x.Location()]; text != "" {
			gaps = append(gaps, text+"; another copy is used")
		}
	}
	return list[i].Copy, append(gaps, pl.gaps(list[i], list[0])...)
}

// restoreCandidates are the copies that the policy has compared with a member, and those that equal one of its states.
func (pl *planner) restoreCandidates(own *copies.Content, m member) (list []restoreCandidate) {
	rows := pl.folders.bySource[sourceResource{pl.p.No, m.resourceID}]
	lastKey := own.Key
	if len(rows) > 0 {
		lastKey = slices.MaxFunc(rows, func(a, b *copies.Comparison) int { return a.ComparedAt.Compare(b.ComparedAt) }).Key
	}
	for _, r := range rows {
		switch at := pl.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}]; {
		case at.Copy == nil:
		case at.Content.Key == lastKey: // the copy may have caught up since it was compared
			list = append(list, restoreCandidate{Copy: at.Copy, difference: folder.Difference{Skipped: r.Skipped, Captured: r.Captured}})
		default:
			list = append(list, restoreCandidate{Copy: at.Copy, difference: r.Difference, uncompared: r.Key != lastKey})
		}
	}
	add := func(x *copies.Copy, uncompared bool) {
		if !slices.ContainsFunc(list, func(known restoreCandidate) bool { return known.Copy == x }) {
			list = append(list, restoreCandidate{Copy: x, uncompared: uncompared})
		}
	}
	for _, x := range own.Copies {
		add(x, own.Key != lastKey)
	}
	for _, x := range pl.folders.byName[own.Name] {
		// The copy of an equal folder would be restored to that folder's root.
		ofAnother := slices.ContainsFunc(pl.folders.byCopy[spotOf(x)], func(r *copies.Comparison) bool { return r.PolicyNo == pl.p.No })
		if pl.folders.byID[spotOf(x)].Content.Key == lastKey && !ofAnother {
			add(x, false)
		}
	}
	return list
}

func (w *world) diskLosses(x *copies.Copy) int {
	for _, root := range w.roots[x.DaemonNo] {
		if root.GetRootId() == x.Summary.GetContentRootId() {
			return copies.DiskLosses(root)
		}
	}
	return 0
}

// gaps say how a restore from the chosen copy differs from what the source last had, and why a better one is not used.
func (pl *planner) gaps(chosen, best restoreCandidate) (list []string) {
	name := inventory.NameOf(chosen.Summary)
	if note := pl.mixedNote(chosen.Copy); note != "" {
		list = append(list, note)
	}
	if chosen.uncompared {
		list = append(list, fmt.Sprintf("the copy of %s at %s may be out of date: it was not compared with the source's last state", name, chosen.Daemon))
	}
	if text := chosen.difference.Gaps(name); text != "" {
		list = append(list, "the copy at "+chosen.Daemon+" "+text)
	}
	if files := chosen.difference.Deleted; files.Count > 0 {
		list = append(list, fmt.Sprintf("the copy at %s still has %s that the source had deleted; the restore undoes that deletion",
			chosen.Daemon, files.Text(name)))
	}
	if compareState(best, chosen) < 0 {
		list = append(list, fmt.Sprintf("%s has a better copy of %s, but %s", best.Daemon, name, best.Unreachable()))
	}
	return list
}
