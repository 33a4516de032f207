package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

// uncopiedRestores has a sentence for each directory that was restored beside a folder of a backup. No policy copies those, so the
// backup is not safe once a user has changed something in one.
func (w *world) uncopiedRestores(p *Policy) (changed, untouched []string) {
	if p.Rule.Backup == nil {
		return nil, nil
	}
	isChanged := map[string]bool{} // by directory
	for _, m := range w.folders.byID {
		s := m.Copy.Summary
		isEmpty := copies.NoContent(s) && !copies.AllBusy(s)
		if m.Copy.DaemonID != p.Rule.Source || !copies.IsSideRestore(s) || isEmpty || p.Rule.Selection.Excludes(s) {
			continue
		}
		dir := cmp.Or(s.GetRelativeDir(), inventory.NameOf(s))
		isAsRestored := w.isFromJob(m.Copy) || len(w.transfers.of(m.Content)) > 0
		isChanged[dir] = isChanged[dir] || !isAsRestored
	}
	for _, dir := range slices.Sorted(maps.Keys(isChanged)) {
		text := fmt.Sprintf("%q is not backed up; move what you want to keep out of it, and delete it", dir)
		if isChanged[dir] {
			changed = append(changed, text)
		} else {
			untouched = append(untouched, text)
		}
	}
	return changed, untouched
}
