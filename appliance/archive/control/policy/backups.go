package policy

import (
	"slices"

	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/store"
)

// ForBackups reads what each policy says about its backups, by number.
func ForBackups(tx store.Reader) (map[int64]*backups.Policy, error) {
	policies, err := selectPolicies(tx)
	if err != nil {
		return nil, err
	}
	allPaused, err := batch.IsQueuePaused(tx)
	if err != nil {
		return nil, err
	}
	all := map[int64]*backups.Policy{}
	for _, p := range policies {
		b, err := batch.ByNo(tx, p.No)
		if err != nil {
			return nil, err
		}
		r := &p.Rule
		all[p.No] = &backups.Policy{No: p.No, ID: p.ID, Name: p.Name, Revision: p.Revision, Enabled: p.Enabled, Paused: allPaused || b.Paused,
			Source: r.Source, Directories: r.Backup, Selection: r.Selection, Ignore: r.Ignore, Every: r.Every, MaxUnchecked: r.MaxUnchecked(),
			Hours: r.Hours, KeepFree: r.keepFree(), ChangeLimit: r.RefreshLimit, KeepVersions: r.KeepVersions, KeepDeleted: r.KeepDeleted}
	}
	return all, nil
}

// backups are the policies of `folders add`.
func (w *world) backups() []*Policy {
	return slices.DeleteFunc(slices.Clone(w.policies), func(p *Policy) bool { return p.Rule.Backup == nil })
}
