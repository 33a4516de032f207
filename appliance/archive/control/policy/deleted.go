package policy

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/sniff"
	"signalbox/store"
)

// DeletedFolder has left the source of a policy within the last day, or was emptied there. The policy is met, but its copies are
// all that is left.
type DeletedFolder struct {
	copies.Deletion
	Policy    *Policy
	Emptied   bool
	Undecided bool // it may yet turn out to be moved, or part of a disaster
	IntactAt  []int64
	// IsOneOfFew: it is a single file, and too few of the others are still missing for an alert of their own.
	IsOneOfFew bool
}

// Deleting a single file is an ordinary edit, but not deleting manyFiles of one root within deletedTogether.
const (
	manyFiles       = 5
	deletedTogether = time.Hour
)

// DeletedFolders leaves out a few single files, and the sources that are meant to be evicted.
func (s *Service) DeletedFolders(ctx context.Context) (list []DeletedFolder, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		list = nil
		deletions, err := copies.Deletions(tx)
		if err != nil || len(deletions) == 0 {
			return err
		}
		w, err := loadPolicies(tx)
		if err != nil {
			return err
		}
		shortfalls, err := selectShortfalls(tx)
		if err != nil {
			return err
		}
		undecided, err := selectUndecided(tx)
		if err != nil {
			return err
		}
		if deletions, err = w.notable(tx, deletions); err != nil {
			return err
		}
		for _, d := range deletions {
			p := w.backupOf(d)
			if x, found := shortfalls[p.No][d.Name()]; found && x.Verdict != Met { // which has its own alert
				continue
			}
			state, err := d.State(tx)
			if err != nil {
				return err
			}
			if state != copies.Deleted && state != copies.Emptied {
				continue
			}
			mayBeMoved, err := d.MayBeMoved(tx)
			if err != nil {
				return err
			}
			intactAt, err := d.IntactAt(tx)
			if err != nil {
				return err
			}
			list = append(list, DeletedFolder{Deletion: d, Policy: p, IntactAt: intactAt, Emptied: state == copies.Emptied,
				Undecided: mayBeMoved || undecided[sourceResource{p.No, d.ResourceID()}]})
		}
		return nil
	})
	markFew(list)
	return list, err
}

// markFew keeps single files from raising an alert if the others that went with them are back, or were lost with a disk.
func markFew(list []DeletedFolder) {
	rootOf := func(d *DeletedFolder) spot { return spot{d.DaemonNo, d.Was.GetContentRootId()} }
	singles := map[spot]int{}
	for i := range list {
		if list[i].Was.GetFileCount() == 1 {
			singles[rootOf(&list[i])]++
		}
	}
	for i := range list {
		list[i].IsOneOfFew = list[i].Was.GetFileCount() == 1 && singles[rootOf(&list[i])] < manyFiles
	}
}

// notable returns the deletions of folders, and of single files that went with many others. What is back still counts among those.
func (w *world) notable(tx store.Reader, deletions []copies.Deletion) (list []copies.Deletion, err error) {
	held, err := selectHeldChanges(tx)
	if err != nil {
		return nil, err
	}
	singles := map[spot][]copies.Deletion{} // by root, the newest first
	for _, d := range deletions {
		p := w.backupOf(d)
		if p == nil {
			continue
		}
		_, wasReplaced := held[sourceResource{p.No, d.ResourceID()}]
		switch root := (spot{d.DaemonNo, d.Was.GetContentRootId()}); {
		case d.Was.GetFileCount() > 1:
			list = append(list, d)
		case d.Was.GetFileCount() == 1 && !wasReplaced:
			singles[root] = append(singles[root], d)
		}
	}
	for _, files := range singles {
		if files, err = withoutCleanUp(tx, files); err != nil {
			return nil, err
		}
		taken := 0
		for end := manyFiles; end <= len(files); end++ {
			if first := end - manyFiles; files[first].At.Sub(files[end-1].At) <= deletedTogether {
				list, taken = append(list, files[max(first, taken):end]...), end
			}
		}
	}
	return list, nil
}

// withoutCleanUp leaves out each file that is back together with the deleted one that was named after it, such as its encrypted form.
func withoutCleanUp(tx store.Reader, files []copies.Deletion) ([]copies.Deletion, error) {
	if len(files) < manyFiles {
		return files, nil
	}
	namedAfter := map[string][]string{}
	for _, d := range files {
		for _, name := range sniff.WithoutSuffixes(d.Name()) {
			namedAfter[name] = append(namedAfter[name], d.Name())
		}
	}
	cleanedUp := map[string]bool{}
	for _, d := range files {
		others := slices.Concat(namedAfter[d.Name()], namedAfter[sniff.WithoutExtension(d.Name())])
		if !slices.ContainsFunc(others, func(name string) bool { return name != d.Name() }) {
			continue
		}
		state, err := d.State(tx)
		if err != nil {
			return nil, err
		}
		for _, name := range append(others, d.Name()) {
			cleanedUp[name] = cleanedUp[name] || state == copies.Restored
		}
	}
	return slices.DeleteFunc(files, func(d copies.Deletion) bool { return cleanedUp[d.Name()] }), nil
}

// backupOf is the first enabled policy that kept both the folder and its copies; nil if there is none.
func (w *world) backupOf(d copies.Deletion) *Policy {
	i := slices.IndexFunc(w.policies, func(p *Policy) bool {
		return p.Enabled && p.Rule.GiveUp == nil && w.machine(p.Rule.Source).No == d.DaemonNo && p.Rule.Selection.Fits(d.Was)
	})
	if i < 0 {
		return nil
	}
	return w.policies[i]
}
