package policy

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/store"
)

// progress is whether a copy follows its original. Its target records that, so that restores warn also on a new server.
type progress uint8

const (
	progressUnknown progress = iota // as during each ordinary change; the last record stays
	progressCaughtUp
	progressHeld
	progressMissing // the source lacks the folder or all its files, and nobody is known to have deleted them
)

// progressOf is that of a copy whose original a policy knows.
func (w *world) progressOf(n *originNews, fates sourceFates) progress {
	r := n.comparison
	of := sourceResource{r.PolicyNo, r.ResourceID}
	switch {
	case len(w.awaitingApproval(of)) > 0:
		return progressHeld
	case n.gone, n.emptiedAs != "", n.present && r.Lacking()+r.Deleted.Count == 0:
		return progressCaughtUp
	case !n.present && len(fates.members[of]) == 0 && !fates.inDoubt[r.PolicyNo]:
		return progressMissing
	}
	return progressUnknown
}

// heldSince is a time before the changes that some refreshes are held for.
func (s *Service) heldSince(ctx context.Context, sourceNo int64, holds []*HeldRefresh) (before time.Time, err error) {
	var seen map[string]time.Time
	if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
		seen, err = inventory.ChangesSeen(tx, sourceNo)
		return err
	}); err != nil {
		return before, err
	}
	for _, h := range holds {
		before = batch.Earlier(batch.Earlier(before, h.Since), batch.Earlier(h.takenSince, seen[h.resourceID]))
	}
	return before, nil
}

// holdsOf lists all that a policy holds.
func (w *world) holdsOf(policyNo int64) (list []*HeldRefresh) {
	for of := range w.folders.bySource {
		if of.policyNo == policyNo {
			list = append(list, w.awaitingApproval(of)...)
		}
	}
	return list
}

// missingOriginals are the folders of a backup's copy whose files this server has never seen in the directory, as on a disk that
// was away while the server was replaced. A directory that lacks most of them is waiting for its restore instead.
func (w *world) missingOriginals(p *Policy) (list []originNews) {
	j := w.judge(p, Plan{})
	isListed := !j.listed[j.source.No].IsZero() && j.unhashed[j.source.No].Others == 0
	if !isListed || !j.source.Online || j.source.Away.Disk || !j.target.Online || j.target.Away.Disk ||
		!j.can(j.target.No, archive.CapVersions) || j.lacksMostOfBackup() {
		return nil
	}
	for at, m := range j.folders.byID {
		x := m.Copy
		if at.daemonNo != j.target.No || len(j.folders.byCopy[at]) > 0 || copies.IsLitter(x.Summary) {
			continue
		}
		original := copies.Location{DaemonNo: j.source.No, Path: x.Location().Path}
		hasIt := slices.ContainsFunc(j.folders.byName[inventory.NameOf(x.Summary)], func(y *copies.Copy) bool {
			return y.DaemonNo == j.source.No && (copies.IsBare(x.Summary) || !copies.IsBare(y.Summary))
		})
		if !hasIt && !mayBeHashing(j.unhashed[j.source.No], original.ResourceID()) {
			list = append(list, originNews{copy: x.Location(), originState: originState{daemon: j.source.Name, original: original,
				mark: j.rootAt(x.Location()).GetRootMark(), progress: progressMissing}})
		}
	}
	return list
}
