package copies

import (
	"cmp"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// evictedCheck is a row of archive_evicted_checks without its lists: a folder that is expected to have files of an eviction.
type evictedCheck struct {
	eviction
	copy       place
	tree       string // the fingerprint of the folder as it is listed now; "" if it is not
	isPending  bool   // it had another at its last check
	watched    bool   // a policy reports its losses
	alerts     bool   // files are missing whose loss is not dismissed
	searchFrom int64  // those are in no folder that changed before this query
	rowID      int64
}

// share is the lists of such a row, each sorted by path.
type share struct {
	files                     []folder.File // nil: all of the eviction
	missing, dismissed, edits []folder.File
	released                  int // as in expected
}

// expectEvicted starts to check the files that an eviction of a folder has released.
func expectEvicted(tx *store.Tx, jobNo int64, def *pb.JobDefinition) error {
	kept := def.GetEviction().GetTargetCommit().GetResource()
	if !plain(kept.GetIdentity()) {
		return nil
	}
	return insertFirstCheck(tx, jobNo, kept)
}

// expectedAt reads the files that a folder is expected to have.
func expectedAt(tx store.Reader, at place) (list []expected, err error) {
	checks, err := selectEvictedChecks(tx, at)
	if err != nil {
		return nil, err
	}
	for _, e := range checks {
		s, err := selectShare(tx, e)
		if err != nil {
			return nil, err
		}
		released, err := e.files(tx)
		if err != nil {
			return nil, err
		}
		all := slices.Concat(released.Away, released.Restored)
		if s.files == nil {
			s.files = all
		}
		for _, f := range slices.Concat(except(s.files, s.edits), s.edits) {
			list = append(list, expected{File: f, jobNo: e.jobNo, released: len(all), missing: folder.Contains(s.missing, f),
				dismissed: folder.Contains(s.dismissed, f), isRestored: folder.Contains(released.Restored, f), isEdit: folder.Contains(s.edits, f)})
		}
	}
	return list, nil
}

// except returns those of the files that are not among the sorted others.
func except(files, others []folder.File) []folder.File {
	return slices.DeleteFunc(slices.Clone(files), func(f folder.File) bool { return folder.Contains(others, f) })
}

// shareKey names a row that is to be stored.
type shareKey struct {
	jobNo int64
	at    place
	tree  string
}

// settle stores where the files are, and judges the absences of their folders by that.
func (s *Service) settle(tx *store.Tx, checks []*folderCheck) error {
	for _, k := range checks {
		// A user may have dismissed files during the search, or a job restored some.
		if now, err := expectedAt(tx, k.copy); err != nil || !slices.Equal(now, k.stored) {
			return cmp.Or[error](err, errUndecided)
		}
		if err := deleteEvictedChecks(tx, k.copy); err != nil {
			return err
		}
	}
	left := make([]folder.Group, len(checks))
	for i, k := range checks {
		var shares map[shareKey]*share
		shares, left[i] = k.divide()
		for key, sh := range shares {
			if len(sh.files) == sh.released && len(sh.edits) == 0 {
				sh.files = nil
			}
			if err := insertShare(tx, key, sh, k.searchFrom); err != nil {
				return err
			}
		}
	}
	for i, k := range checks {
		if err := s.judgeChecked(tx, k, left[i]); err != nil {
			return err
		}
	}
	tx.Hint(func() { s.o.Hub.Wake(AbsencesKey{}) })
	tx.Hint(func() { s.o.Hub.Wake(ComparisonsKey{}) })
	return nil
}

// divide gives each file to the folder that has it, and the others to the one that had it. left are those that are no longer its concern.
func (k *folderCheck) divide() (shares map[shareKey]*share, left folder.Group) {
	type name struct {
		jobNo int64
		path  string
	}
	isBack := map[name]bool{}
	for _, f := range k.files {
		if !f.isEdit && f.foundIn != nil {
			isBack[name{f.jobNo, f.Path}] = true
		}
	}
	shares = map[shareKey]*share{}
	for _, f := range k.files {
		key := shareKey{f.jobNo, k.copy, k.tree}
		switch {
		case f.isEdit && isBack[name{f.jobNo, f.Path}]:
			continue
		case f.foundIn == nil && !hasContent(f.File):
			left.Add(f.Path, f.Size)
			continue
		case f.foundIn != nil && f.foundIn.place() != k.copy:
			left.Add(f.Path, f.Size)
			key.at, key.tree = f.foundIn.place(), f.foundIn.summary.GetResource().GetIdentity().GetTreeFingerprint()
		case !k.isDecided:
			key.tree = outdatedTree
		}
		if shares[key] == nil {
			shares[key] = &share{released: f.released}
		}
		shares[key].add(f, k.isDecided)
	}
	return shares, left
}

// add keeps only missing files dismissed: one that has come back is expected again.
func (s *share) add(f *sought, isDecided bool) {
	s.files = append(s.files, f.File)
	if f.isEdit {
		s.edits = append(s.edits, f.File)
	}
	if !f.isLacked() || !isDecided && !f.missing {
		return
	}
	s.missing = append(s.missing, f.File)
	if f.dismissed {
		s.dismissed = append(s.dismissed, f.File)
	}
	if f.isNews() && f.replacement.Distinctive() { // a file that comes after the loss only has the same name
		s.edits = append(s.edits, f.replacement)
	}
}

// judgeChecked measures a folder without the files that have left it for others, and has a loss raise an alert.
func (s *Service) judgeChecked(tx *store.Tx, k *folderCheck, left folder.Group) error {
	isLacking, err := lacksEvicted(tx, k.copy)
	if err == nil && isLacking {
		err = s.noteEvictedLoss(tx, k)
	}
	if err != nil {
		return err
	}
	absences, err := selectAbsencesAt(tx, k.copy)
	if err != nil {
		return err
	}
	for _, a := range absences {
		a.was.LogicalBytes -= min(a.was.LogicalBytes, left.Bytes)
		a.was.FileCount -= min(a.was.FileCount, uint32(left.Count))
		switch {
		case left.Count == 0:
		case a.was.LogicalBytes == 0 && !isLacking:
			err = cmp.Or(markVacated(tx, a), deleteAbsence(tx, a, true))
		default:
			err = updateAbsentSummary(tx, a)
		}
		if err == nil {
			err = s.review(tx, k.copy, a.key, sighting{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// noteEvictedLoss gives an absence to a folder that has none, as when it lost the files before anything checked them.
func (s *Service) noteEvictedLoss(tx *store.Tx, k *folderCheck) error {
	if here, err := selectAbsencesAt(tx, k.copy); err != nil || len(here) > 0 {
		return err
	}
	was, _, err := selectSummary(tx, k.copy)
	if err != nil {
		return err
	}
	if !intact(was) { // the inventory has forgotten it
		j, err := selectProven(tx, k.jobNo)
		if err != nil {
			return err
		}
		was = &pb.ResourceSummary{Resource: j.def.GetEviction().GetTargetCommit().GetResource(), FileCount: uint32(len(k.files))}
		for _, f := range k.files {
			was.LogicalBytes += f.Size
		}
		was.SelectedBytes, was.CompletedSelectedBytes = was.LogicalBytes, was.LogicalBytes
	}
	if isBackedUp, err := s.ofBackup(tx)(k.copy.daemonNo, was); err != nil || isBackedUp {
		return err
	}
	return insertAbsence(tx, &absence{place: k.copy, key: keyOfSummary(was), was: was})
}
