package copies

import (
	"context"
	"crypto/sha256"
	"slices"

	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// A copy may be the only one of the files that were evicted to it. Where no policy checks those, the server looks for their content
// whenever the folder changes: its size says nothing about files that were overwritten.

// evictedState is what is known of the evicted files of a listed copy that no policy checks.
type evictedState int

// The states, from best to worst.
const (
	noneEvicted      evictedState = iota
	evictedKept                   // it has them all under some name, or a user has dismissed their loss
	evictedMissing                // some are not in the folder
	evictedUnchecked              // the folder has changed since the last check
)

// evictedCheck is an eviction to a copy, with the outcome of its last check.
type evictedCheck struct {
	eviction
	copy      place
	copyState string // "" if the copy was not checked
	alerts    bool   // files are missing whose loss is not dismissed
}

// evictedStateOf is for the copy of an absence, which is listed in copyState.
func evictedStateOf(tx store.Reader, a *absence, copyState string) (state evictedState, err error) {
	checks, err := selectEvictedChecks(tx, a.place)
	if err != nil {
		return state, err
	}
	for _, e := range checks {
		switch {
		case e.copyState != copyState:
			state = max(state, evictedUnchecked)
		case e.alerts:
			state = max(state, evictedMissing)
		default:
			state = max(state, evictedKept)
		}
	}
	if state != evictedMissing || a.state == lacking {
		return state, nil
	}
	// Each later change of the folder is an absence too, and must not repeat the alert.
	here, err := selectAbsencesAt(tx, a.place)
	if slices.ContainsFunc(here, func(b *absence) bool { return b.state == lacking }) {
		state = evictedKept
	}
	return state, err
}

// dueCheck is a copy that has changed since its evicted files were checked.
type dueCheck struct {
	copy      *listedFolder
	evictions []evictedCheck
}

// dueChecks leaves out the copies that have never changed, so that their trees are not fetched.
func dueChecks(tx store.Reader) (due []dueCheck, err error) {
	places, err := selectChangedKeepers(tx)
	if err != nil || len(places) == 0 {
		return nil, err
	}
	folders, _, _, err := selectFolders(tx)
	if err != nil {
		return nil, err
	}
	for _, at := range places {
		f := folders[at]
		if f == nil {
			continue
		}
		checks, err := selectEvictedChecks(tx, at)
		if err != nil {
			return nil, err
		}
		checks = slices.DeleteFunc(checks, func(e evictedCheck) bool { return e.copyState == stateOfFolder(f.summary) })
		if len(checks) > 0 {
			due = append(due, dueCheck{f, checks})
		}
	}
	return due, nil
}

// expected returns the files of an eviction that its copy should still have. Those that were evicted from there in turn are
// expected at the next copy.
func (e evictedCheck) expected(tx store.Reader) ([]folder.File, error) {
	files, err := e.files(tx)
	if err != nil {
		return nil, err
	}
	onward, err := selectEvictionsFrom(tx, e.copy)
	if err != nil {
		return nil, err
	}
	left, err := filesOfEvictions(tx, slices.DeleteFunc(onward, func(o eviction) bool { return o.jobNo <= e.jobNo }))
	return withoutContentOf(files.Away, left.notRestored()), err
}

// withoutContentOf returns those of the files whose content none of the others has. Files that content does not identify are left out.
func withoutContentOf(files, others []folder.File) (rest []folder.File) {
	there := contentOf(others)
	for _, f := range files {
		if f.Distinctive() && f.Digest != [sha256.Size]byte{} && !there[f.Content()] {
			rest = append(rest, f)
		}
	}
	return rest
}

// checkEvicted looks for the evicted files in a copy, and judges its absences by the result.
func (c *comparer) checkEvicted(ctx context.Context, d dueCheck) error {
	if d.copy.large() {
		release, free := c.o.Inventory.TryLarge()
		if !free {
			return errCrowded
		}
		defer release()
		defer clear(c.last[:])
	}
	copied, err := c.load(ctx, d.copy)
	if err != nil {
		return err
	}
	missing := make([][]folder.File, len(d.evictions))
	if err := c.store.View(ctx, func(tx store.Reader) error {
		for i, e := range d.evictions {
			expected, err := e.expected(tx)
			if err != nil || copied.Blind { // without digests, every file would seem to be missing
				return err
			}
			missing[i] = withoutContentOf(expected, copied.Files)
		}
		return nil
	}); err != nil {
		return err
	}
	return c.store.Update(ctx, "check evicted files", func(tx *store.Tx) error {
		for i, e := range d.evictions {
			dismissed, err := selectDismissedFiles(tx, e.jobNo)
			if err != nil {
				return err
			}
			// A dismissed file that has come back is expected again.
			dismissed = slices.DeleteFunc(slices.Clone(missing[i]), func(f folder.File) bool { return !folder.Contains(dismissed, f) })
			if err := putEvictedCheck(tx, e.jobNo, e.copy, copied.state, missing[i], dismissed); err != nil {
				return err
			}
		}
		return c.review(tx, d.copy.place(), keyOfSummary(d.copy.summary), sighting{})
	})
}

// notePolicyReports keeps a loss that a policy reports from raising an alert after `policies forget`.
func (c *comparer) notePolicyReports(ctx context.Context, d dueComparison, away []folder.File, copied *loadedFolder) error {
	missing := withoutContentOf(away, copied.Files)
	return c.store.Update(ctx, "note missing evicted files", func(tx *store.Tx) error {
		if watched, err := selectWatchedAt(tx, d.JobNo, d.CopyDaemonNo); err != nil || !watched {
			return err
		}
		return putEvictedCheck(tx, d.JobNo, d.copied(), copied.state, missing, missing)
	})
}

// dismissEvicted accepts the loss of the evicted files that are missing from the absent copies of some content.
func dismissEvicted(tx *store.Tx, key string) error {
	list, err := selectAbsences(tx, key)
	for _, a := range list {
		switch {
		case err != nil:
		case a.state == lacking:
			err = dismissMissingFiles(tx, a.place)
		case a.state == gone:
			err = expectNoEvicted(tx, a.place)
		}
	}
	return err
}

// expectNoEvicted is for a folder that has left its place, so that another one may take its name.
func expectNoEvicted(tx *store.Tx, at place) error {
	checks, err := selectEvictedChecks(tx, at)
	if err != nil {
		return err
	}
	for _, e := range checks {
		files, err := e.expected(tx)
		if err == nil {
			err = putEvictedCheck(tx, e.jobNo, at, "", files, files)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
