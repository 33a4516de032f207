package preflight

import (
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/sniff"
	"signalbox/store"
)

// What a job does about the files that other programs have added to its copy, or edited there.

// readRestoredHistory reads what is known of the copy that a restore takes its files from.
func (f *Facts) readRestoredHistory(tx store.Reader) (err error) {
	at := known.Location{DaemonNo: f.Source.Ref.No, Path: known.FolderPath(f.Resource)}
	f.restoredHistory, err = known.HistoryOfCopy(tx, at)
	return err
}

// isForeign reports an entry that a restore leaves out. The copy's daemon knows only that no job wrote it, which is also true of a
// file that a user put on both sides, or sorted after an eviction. So it takes the server's history too, unless it is litter.
func (f *Facts) isForeign(s *File) bool {
	switch h := f.restoredHistory; {
	case f.wantsForeign:
		return false
	case s.extra().Outside != pb.OutsideChange_OUTSIDE_CHANGE_ADDED:
		return false
	case h == nil:
		return folder.Litter().Ignores(folder.Below(s.Path), s.other())
	case s.Kind == kindDirectory:
		return !h.Mirrored.HasDirectory(folder.Below(s.Path))
	default:
		return !h.Follows(s.inFolder())
	}
}

// asksOnlyForForeign reports a restore of a part of a folder that has nothing else.
func (f *Facts) asksOnlyForForeign() bool {
	if !f.AsOf || f.Choice.everything() {
		return false
	}
	for s := range f.requestedFiles {
		if !f.isForeign(s) {
			return false
		}
	}
	return true
}

// addUnvouched warns of a restored file that no job wrote, unless the source is known to have had it too.
func (t *tally) addUnvouched(f *Facts, s *File) {
	change := s.extra().Outside
	if change == 0 || s.other() || f.restoredHistory != nil && f.restoredHistory.HasSeen(s.inFolder()) {
		return
	}
	if change == pb.OutsideChange_OUTSIDE_CHANGE_ADDED {
		t.add(s, "added_outside", "what another program has added to the copy at daemon %s is restored too", f.Source.Name)
		return
	}
	t.add(s, "edited_outside", "what has changed at daemon %s since it was backed up may be damaged, so check it afterwards", f.Source.Name)
}

// judgeEdit also goes by what was backed up, because one ciphertext that replaces another looks like no loss.
func (f *Facts) judgeEdit(s *File) sniff.Verdict {
	if f.mirror != nil && f.mirror.IsGarbled(folder.Below(s.Path), s.sniffed()) {
		return sniff.Garbled
	}
	return sniff.Judge(s.Path, f.compared.at.get(s.Path).sniffed(), s.sniffed())
}

// vouchedDigest is zero for a restored file that was overwritten at its copy. A known digest would let the other copies take that
// file without approval, as a change that a user has agreed to.
func (f *File) vouchedDigest() [32]byte {
	if f.extra().Outside == pb.OutsideChange_OUTSIDE_CHANGE_EDITED {
		return [32]byte{}
	}
	return f.SHA256
}
