package copies

import (
	"path"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/store"
)

// No earlier listing says what a copy should be that is missing or incomplete in its first listing after a transfer, so the job's
// evidence does.

// asCommitted describes the copy that a transfer has made.
func (j *proven) asCommitted() *pb.ResourceSummary {
	made, to := j.steps[pb.JobStep_JOB_STEP_COMMIT].GetCommit().GetResource(), j.def.GetDestination()
	read := j.reading(made)
	bytes := uint64(read.bytes)
	return &pb.ResourceSummary{Resource: made, FileCount: uint32(read.files), LogicalBytes: bytes, SelectedBytes: bytes, CompletedSelectedBytes: bytes,
		ContentRootId: to.GetContentRootId(), RelativeDir: to.GetRelativeDir(), Category: to.GetCategory()}
}

// noteNeverIntact follows a torrent that is incomplete in that listing.
func noteNeverIntact(tx *store.Tx, daemonNo int64, asked time.Time, m *pb.ResourceSummary) error {
	if !m.GetUnfinished() || intact(m) || inFlux(m) {
		return nil
	}
	jobNo, found, err := selectFreshTransfer(tx, place{daemonNo, m.GetResource().GetResourceId()}, asked)
	if err != nil || !found {
		return err
	}
	j, err := selectProven(tx, jobNo)
	if err != nil || j.steps[pb.JobStep_JOB_STEP_MATERIALIZE].GetMaterialize().GetPartfileResult() == pb.PartfileMode_PARTFILE_MODE_DROP {
		return err // a client never reports a copy with dropped pieces as complete
	}
	was := j.asCommitted()
	was.Resource, was.FileCount, was.LogicalBytes = m.GetResource(), m.GetFileCount(), m.GetLogicalBytes()
	return noteAbsence(tx, daemonNo, was)
}

// noteNeverListed follows a copy that the answer to a question of that time lacks, and that no listing has had since its transfer.
func (s *Service) noteNeverListed(tx *store.Tx, at place, asked time.Time) error {
	jobNo, found, err := selectFreshTransfer(tx, at, asked)
	if err != nil || !found {
		return err
	}
	if seen, err := listedSinceVerified(tx, at); err != nil || seen {
		return err
	}
	followed, err := selectAbsencesAt(tx, at)
	if err != nil || slices.ContainsFunc(followed, func(a *absence) bool { return a.alert != AlertLost }) {
		return err
	}
	j, err := selectProven(tx, jobNo)
	if err != nil {
		return err
	}
	was := j.asCommitted()
	top := path.Join(was.GetRelativeDir(), was.GetResource().GetIdentity().GetDisplayName())
	was.Footprint = backend.NewFootprint(was.GetContentRootId(), top, was.GetSelectedBytes(), nil)
	if err := noteAbsence(tx, at.daemonNo, was); err != nil {
		return err
	}
	if err := endReadings(tx, at, asked); err != nil { // so it is noted once, also if a user dismisses it
		return err
	}
	return s.review(tx, at, keyOfSummary(was), sighting{})
}
