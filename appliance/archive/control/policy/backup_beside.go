package policy

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

// uncopiedRestores has a problem for each directory that was restored beside a folder of a backup. No policy copies those, and a
// user may be working in one, so the backup is not safe while it is there.
func (w *world) uncopiedRestores(p *Policy) (problems []string) {
	if p.Rule.Backup == nil {
		return nil
	}
	for _, m := range w.folders.byID {
		s := m.Copy.Summary
		isEmpty := copies.NoContent(s) && !copies.AllBusy(s)
		if m.Copy.DaemonID != p.Rule.Source || !copies.IsSideRestore(s) || isEmpty || p.Rule.Selection.Excludes(s) {
			continue
		}
		dir := cmp.Or(s.GetRelativeDir(), inventory.NameOf(s))
		problems = append(problems, fmt.Sprintf("%q is not backed up; move what you want to keep out of it, and delete it", dir))
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}
