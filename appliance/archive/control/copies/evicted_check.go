package copies

import (
	"cmp"
	"context"
	"errors"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// A copy may be the only one of the files that were evicted to it. The server looks for their content whenever the folder
// changes: its size says nothing about files that were overwritten. Each file is expected in the folder where it was last found.
// A loss raises an alert, unless a policy reports it.

// evictedState is what is known of the evicted files of a copy that no policy checks.
type evictedState int

// The states, from best to worst.
const (
	noneEvicted      evictedState = iota
	evictedKept                   // it has them all under some name, or a user has dismissed their loss
	evictedMissing                // some are not in the folder
	evictedUnchecked              // the folder has changed since the last check
)

// evictedCheck is a folder that is expected to have files of an eviction, with the outcome of its last check.
type evictedCheck struct {
	eviction
	copy       place
	copyState  string // "" if the folder was not there
	watched    bool   // a policy reports its losses
	alerts     bool   // files are missing whose loss is not dismissed
	searchFrom int64  // the missing files are in no folder that changed before this query; or searchAll, or searchNone
	isFirst    bool   // the eviction is from before such checks, and has had none yet
}

// expectEvicted starts to check the files that an eviction of a folder has released.
func expectEvicted(tx *store.Tx, j *proven) error {
	kept := j.def.GetEviction().GetTargetCommit().GetResource()
	if !plain(kept.GetIdentity()) {
		return nil
	}
	return insertEvictedCheck(tx, j.no, kept, false)
}

// evictedStateOf is for the copy of an absence, which is listed in copyState, or not at all for "".
func evictedStateOf(tx store.Reader, a *absence, copyState string) (state evictedState, err error) {
	checks, err := selectEvictedChecks(tx, a.place)
	if err != nil {
		return state, err
	}
	for _, e := range checks {
		switch {
		case e.watched:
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

// awaitsCheck reports a place where evicted files are expected, and that has changed since their check.
func awaitsCheck(tx store.Reader, at place, copyState string) (bool, error) {
	checks, err := selectEvictedChecks(tx, at)
	return slices.ContainsFunc(checks, func(e evictedCheck) bool { return e.copyState != copyState }), err
}

// dueCheck is a copy that has changed since its evicted files were checked, or whose files are being looked for.
type dueCheck struct {
	at   place
	copy *listedFolder // nil: it is not listed
}

// dueChecks leaves out the copies that have never changed, so that their trees are not fetched.
func dueChecks(tx store.Reader) (due []*dueCheck, err error) {
	changed, err := selectChangedChecks(tx)
	if err != nil {
		return nil, err
	}
	searches, err := selectDueSearches(tx)
	if err != nil || len(changed)+len(searches) == 0 {
		return nil, err
	}
	folders, _, err := selectFolders(tx, sqlAnyFolder)
	if err != nil {
		return nil, err
	}
	changed = slices.DeleteFunc(changed, func(e evictedCheck) bool {
		f := folders[e.copy]
		return f == nil || e.copyState == stateOfFolder(f.summary)
	})
	seen := map[place]bool{}
	for _, e := range slices.Concat(changed, searches) {
		if !seen[e.copy] {
			seen[e.copy] = true
			due = append(due, &dueCheck{at: e.copy, copy: folders[e.copy]})
		}
	}
	return due, nil
}

// checker checks the evictions to one place.
type checker struct {
	*comparer
	*dueCheck
	copied  *loadedFolder
	release func() // not nil once it may load large folders
}

// checkEvicted looks for the evicted files in a copy, and judges its absences by the result.
func (c *comparer) checkEvicted(ctx context.Context, d *dueCheck) (err error) {
	k := &checker{comparer: c, dueCheck: d}
	defer func() {
		if k.release != nil {
			clear(c.last[:])
			k.release()
		}
	}()
	k.copied = &loadedFolder{at: d.at}
	if d.copy != nil {
		if k.copied, err = k.open(ctx, d.copy); err != nil {
			return err
		}
	}
	s, err := k.search(ctx)
	if err != nil {
		return err
	}
	err = k.store.Update(ctx, "check evicted files", func(tx *store.Tx) error { return k.settle(tx, s) })
	switch {
	case err == nil:
		delete(k.searches, k.at)
	case errors.Is(err, errOutdatedSearch):
		k.o.Hub.Wake(compareKey{})
	}
	return err
}

func (k *checker) open(ctx context.Context, f *listedFolder) (*loadedFolder, error) {
	if f.large() && k.release == nil {
		release, free := k.o.Inventory.TryLarge()
		if !free {
			return nil, errCrowded
		}
		k.release = release
	}
	return k.load(ctx, f)
}

// lookHere returns a finder for the checked folder, and has the shares follow their edits in it.
func (k *checker) lookHere(shares []*share) *finder {
	here := newFinder(k.copied, awayOf(shares), true)
	for _, s := range shares {
		s.followEdits(here)
	}
	return here
}

// lacks returns the expected files of a share that the checked folder does not have.
func (k *checker) lacks(s *share, here *finder) []folder.File {
	if k.copied.Blind { // without digests, every file would seem to be missing
		return nil
	}
	return without(s.expected, here.has)
}

// settle stores where the files are. It reads what is expected once more, since jobs and users may have changed that during the search.
func (k *checker) settle(tx *store.Tx, s *search) error {
	shares, err := sharesAt(tx, k.at)
	if err != nil {
		return err
	}
	absences, err := selectAbsencesAt(tx, k.at)
	if err != nil {
		return err
	}
	if err := s.confirm(tx); err != nil {
		return err
	}
	if err := deleteEvictedChecks(tx, k.at); err != nil {
		return err
	}
	here := k.lookHere(shares)
	heir := s.heir()
	var movedBytes uint64
	lacking := map[place]bool{} // the folders with a loss that no absence may show yet
	for _, sh := range shares {
		outcomes, err := k.divide(tx, sh, here, s, heir)
		if err != nil {
			return err
		}
		for _, o := range outcomes {
			if k.copy == nil && len(absences) == 0 && !sh.watched && !sh.isFirst {
				o.dismissed = o.missing // the folder's going was dismissed or concerns nobody, so another may take its name
			}
			if o.at != k.at {
				movedBytes += bytesOf(o.files)
			}
			if o.alerts() && !sh.watched && (o.at != k.at || sh.isFirst) {
				lacking[o.at] = true
			}
			if err := insertOutcome(tx, sh.jobNo, o); err != nil {
				return err
			}
		}
	}
	tx.Hint(func() { k.o.Hub.Wake(AbsencesKey{}) })
	tx.Hint(func() { k.o.Hub.Wake(ComparisonsKey{}) })
	if heir != nil && lacking[heir.place()] {
		if err := noteLoss(tx, heir.listedFolder, raisedBy(absences)); err != nil {
			return err
		}
		if err := k.review(tx, heir.place(), keyOfSummary(heir.summary), sighting{}); err != nil {
			return err
		}
	}
	if lacking[k.at] {
		if err := k.noteUnseenLoss(tx, absences, shares[0]); err != nil {
			return err
		}
	}
	if movedBytes > 0 {
		if err := k.explain(tx, absences, s, movedBytes); err != nil {
			return err
		}
	}
	if k.copy == nil {
		return k.rejudgeAt(tx, k.at, sighting{})
	}
	return k.review(tx, k.at, keyOfSummary(k.copy.summary), sighting{})
}

// noteUnseenLoss raises the alert about files that a first check has found nowhere. The server did not see them go, so the copy may
// have no absence yet.
func (k *checker) noteUnseenLoss(tx *store.Tx, absences []*absence, sh *share) error {
	if k.copy != nil {
		return noteLoss(tx, k.copy, "")
	}
	if len(absences) == 0 {
		j, err := selectProven(tx, sh.jobNo)
		if err != nil {
			return err
		}
		bytes := bytesOf(sh.expected)
		was := &pb.ResourceSummary{Resource: j.def.GetEviction().GetTargetCommit().GetResource(), FileCount: uint32(len(sh.expected)),
			LogicalBytes: bytes, SelectedBytes: bytes, CompletedSelectedBytes: bytes}
		absences = []*absence{{place: k.at, key: keyOfSummary(was), was: was, state: unlisted}}
	}
	for _, a := range absences {
		if a.state != unlisted || a.was.GetFootprint() != nil { // its daemon can check the disk
			continue
		}
		a.state = gone
		if err := cmp.Or(insertAbsence(tx, a), updateAbsence(tx, a), k.weighAbsences(tx, a.key)); err != nil {
			return err
		}
	}
	return nil
}

// divide gives each file of a share to the folder that has it. The others stay, or go to the heir if the share has left the folder.
func (k *checker) divide(tx store.Reader, sh *share, here *finder, s *search, heir *candidate) (map[place]*outcome, error) {
	lacked := k.lacks(sh, here)
	rest, restState := k.at, k.copied.state
	if heir != nil && len(lacked) == len(sh.expected) && (s.vacated || slices.ContainsFunc(lacked, s.isFound)) {
		rest, restState = heir.place(), stateOfFolder(heir.summary)
	}
	outcomes := map[place]*outcome{}
	for _, f := range sh.files {
		at, state := rest, restState
		missing := folder.Contains(lacked, f)
		if c := s.found[f]; missing && c != nil {
			at, state, missing = c.place(), stateOfFolder(c.summary), false
		}
		o := outcomes[at]
		if o == nil {
			o = &outcome{at: at, state: state, searchFrom: searchNone}
			outcomes[at] = o
		}
		o.files = append(o.files, f)
		if folder.Contains(sh.edits, f) {
			o.edits = append(o.edits, f)
		}
		o.whole = sh.whole && len(o.files) == len(sh.files)
		if missing && sh.matters(f) && !s.wanted[f] {
			return nil, errOutdatedSearch
		}
		if missing {
			o.missing = append(o.missing, f)
		}
	}
	if o := outcomes[k.at]; o != nil {
		o.edits = append(o.edits, sh.newEdits(here, o)...)
	}
	o := outcomes[rest]
	if o == nil || len(o.missing) == 0 {
		return outcomes, nil
	}
	alerting := without(o.missing, func(f folder.File) bool { return !sh.matters(f) })
	if sh.isFirst || rest != k.at { // they may have been evicted onward under the folder's new name
		var err error
		if alerting, err = sh.notEvictedFromDaemon(tx, alerting); err != nil {
			return nil, err
		}
	}
	// Only missing files stay dismissed: one that has come back is expected again.
	o.dismissed = except(o.missing, alerting)
	if o.alerts() {
		o.searchFrom = s.next
	}
	return outcomes, nil
}

// raisedBy returns the alert that another folder takes over with the missing files.
func raisedBy(absences []*absence) Alert {
	if slices.ContainsFunc(absences, func(a *absence) bool { return a.alert != "" }) {
		return AlertMissing
	}
	return ""
}

// explain ends the absences of the checked folder that a move of so many evicted bytes accounts for.
func (k *checker) explain(tx *store.Tx, absences []*absence, s *search, movedBytes uint64) error {
	others, err := selectEvictedChecks(tx, k.at)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(absences, s.renamed); i >= 0 {
		if err := markVacated(tx, absences[i]); err != nil {
			return err
		}
	}
	for _, a := range absences {
		switch {
		case !s.renamed(a) && movedBytes+bytesOf(k.copied.Files) < a.was.GetLogicalBytes(): // its other files may be lost
		case len(others) > 0:
			err = disownAbsence(tx, a)
		default:
			if err = deleteAbsence(tx, a, true); err == nil {
				err = k.weighAbsences(tx, a.key)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// noteLoss gives an absence to a folder that lacks evicted files although the server has not seen it change. With an alert, it takes
// over one that was raised already.
func noteLoss(tx *store.Tx, f *listedFolder, alert Alert) error {
	here, err := selectAbsencesAt(tx, f.place())
	if err != nil || slices.ContainsFunc(here, func(a *absence) bool { return a.state == lacking || a.state == gone }) {
		return err
	}
	a := &absence{place: f.place(), key: keyOfSummary(f.summary), was: f.summary, state: lacking, alert: alert}
	if err := insertAbsence(tx, a); err != nil {
		return err
	}
	return updateAbsence(tx, a)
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

// expectNoEvicted is for a folder whose loss is dismissed, so that another one may take its name.
func expectNoEvicted(tx *store.Tx, at place) error {
	shares, err := sharesAt(tx, at)
	if err != nil {
		return err
	}
	if err := deleteEvictedChecks(tx, at); err != nil {
		return err
	}
	for _, s := range shares {
		o := &outcome{at: at, files: s.files, whole: s.whole, missing: s.expected, dismissed: s.expected, searchFrom: searchNone}
		if err := insertOutcome(tx, s.jobNo, o); err != nil {
			return err
		}
	}
	return nil
}
