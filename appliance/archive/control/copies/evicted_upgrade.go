package copies

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// checkPastEvictions has the copies checked that have changed since an eviction of an earlier version. A script cannot do
// this, since it depends on the stored lists of files.
func (s *Service) checkPastEvictions(ctx context.Context) error {
	var list []uncheckedEviction
	err := s.store.View(ctx, func(tx store.Reader) (err error) {
		list, err = selectUncheckedEvictions(tx)
		return err
	})
	if err != nil || len(list) == 0 {
		return err
	}
	return s.store.Update(ctx, "check earlier evictions", func(tx *store.Tx) error {
		for _, e := range list {
			if err := insertEvictedCheck(tx, e.jobNo, e.kept, true); err != nil {
				return err
			}
		}
		for _, e := range list {
			if err := noteUnlistedPast(tx, e); err != nil {
				return err
			}
		}
		return nil
	})
}

// noteUnlistedPast gives an absence to a copy that has left its place without one, as a renamed one did under an earlier version. It
// shows as unlisted until the search for its files ends.
func noteUnlistedPast(tx *store.Tx, e uncheckedEviction) error {
	at := place{e.keeperNo, e.kept.GetResourceId()}
	if _, listed, err := selectSummary(tx, at); err != nil || listed {
		return err
	}
	if daemon, _, err := selectOnline(tx, at.daemonNo); err != nil || daemon.No == 0 {
		return err
	}
	if here, err := selectAbsencesAt(tx, at); err != nil || len(here) > 0 {
		return err
	}
	shares, err := sharesAt(tx, at)
	if err != nil {
		return err
	}
	var files []folder.File
	for _, s := range shares {
		if !s.isFirst || s.watched {
			continue
		}
		left, err := s.notEvictedFromDaemon(tx, without(s.expected, anonymous))
		if err != nil {
			return err
		}
		files = append(files, left...)
	}
	if len(files) == 0 {
		return nil
	}
	bytes := bytesOf(files)
	was := &pb.ResourceSummary{Resource: e.kept, FileCount: uint32(len(files)), LogicalBytes: bytes, SelectedBytes: bytes, CompletedSelectedBytes: bytes}
	a := &absence{place: at, key: keyOfSummary(was), was: was, state: unlisted}
	if err := insertAbsence(tx, a); err != nil {
		return err
	}
	return updateAbsence(tx, a)
}

// notePastLoss raises the alert about files that the first check of an earlier eviction has found nowhere.
func (k *checker) notePastLoss(tx *store.Tx, absences []*absence) error {
	if k.copy != nil {
		return noteLoss(tx, k.copy, "")
	}
	for _, a := range absences {
		if a.state != unlisted || a.was.GetFootprint() != nil { // its daemon can check the disk
			continue
		}
		a.state = gone
		if err := updateAbsence(tx, a); err != nil {
			return err
		}
		if err := k.weighAbsences(tx, a.key); err != nil {
			return err
		}
	}
	return nil
}
