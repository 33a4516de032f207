package copies

import (
	"encoding/hex"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// evictedStateBesideRot is evictedStateOf for a listed copy. A loss that is only bit rot does not count, since that has its own alert.
func evictedStateBesideRot(tx store.Reader, a *absence, now *pb.ResourceSummary, report *pb.CopyReport) (evictedState, error) {
	state, err := evictedStateOf(tx, a, stateOfFolder(now))
	switch {
	case err != nil || a.state == lacking:
		return state, err
	case report.GetRottenCount() == 0 && now.GetReadState() == stateTouched: // all sizes and mtimes are as read, so a report will follow
		return noneEvicted, nil
	case report.GetRottenCount() == 0 || state != evictedMissing:
		return state, nil
	}
	rotten := map[string]bool{}
	unlisted := int(report.GetRottenCount()) // a report names only its first findings
	for _, f := range report.GetFindings() {
		if archive.IsRot(f.GetKind()) {
			rotten[f.GetSha256()] = true
			unlisted--
		}
	}
	lost, err := lostEvictedAt(tx, a.place)
	otherwiseLost := 0
	for _, f := range lost {
		if !rotten[hex.EncodeToString(f.Digest[:])] {
			otherwiseLost++
		}
	}
	if otherwiseLost <= unlisted {
		return noneEvicted, err
	}
	return state, err
}
