package copies

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// OnFailure is told, in its transaction, that a step has failed or is held. If the step has found other bytes than a copy should
// have, that copy's readings end and it is scrubbed, whatever its sizes and times say (archive 11.4).
func (s *Service) OnFailure(tx *store.Tx, jobNo int64, step pb.JobStep, failure *pb.ErrorDetail) error {
	if !foundMismatch(step, failure) {
		return nil
	}
	j, err := selectProven(tx, jobNo)
	if err != nil || j.sourceNo == 0 || j.targetNo == 0 { // a job that only a daemon knew
		return err
	}
	if r := j.def.GetTree().GetRefresh(); step == pb.JobStep_JOB_STEP_VERIFY && len(r.GetMends()) > 0 {
		// The files that a repair keeps may be corrupt too.
		if err := s.distrust(tx, j.targetNo, &pb.ResourceRef{ClientId: j.def.GetTargetClientId(), ResourceId: r.GetResourceId()}); err != nil {
			return err
		}
	}
	daemonNo, suspect := j.suspect(step)
	return s.distrust(tx, daemonNo, suspect)
}

func (s *Service) distrust(tx *store.Tx, daemonNo int64, suspect *pb.ResourceRef) error {
	id, malformed := uuid.Parse(suspect.GetClientId())
	if malformed != nil { // no suspect
		return nil
	}
	at := place{daemonNo, suspect.GetResourceId()}
	if err := s.outdate(tx, at); err != nil {
		return err
	}
	if err := endReadings(tx, at, tx.Now()); err != nil {
		return err
	}
	return s.orderAgain(tx, archive.DaemonRef{No: daemonNo, ID: id}, []string{at.resource}, scrubOrdered)
}

func foundMismatch(step pb.JobStep, failure *pb.ErrorDetail) bool {
	if step == pb.JobStep_JOB_STEP_RELEASE {
		return failure.GetCode() == pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT && failure.GetDetails()["path"] != ""
	}
	return failure.GetCode() == pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE
}

// suspect is the copy that a mismatch in the step speaks against; nil if the bytes were damaged on their way.
func (j *proven) suspect(step pb.JobStep) (daemonNo int64, r *pb.ResourceRef) {
	source, kept := j.def.GetSource(), j.def.GetEviction().GetTargetCommit().GetResource()
	verify := step == pb.JobStep_JOB_STEP_VERIFY
	switch {
	case verify && kept != nil:
		return j.targetNo, kept
	case step == pb.JobStep_JOB_STEP_RELEASE,
		step == pb.JobStep_JOB_STEP_STAGE && plain(source.GetIdentity()),
		verify && j.def.GetOperation() == pb.JobOperation_JOB_OPERATION_ADOPT,
		// Files are sent as they are, and only the target compares them with the torrent, their digests, or what a mend needs.
		verify,
		step == pb.JobStep_JOB_STEP_MATERIALIZE && plain(source.GetIdentity()),
		step == pb.JobStep_JOB_STEP_MATERIALIZE && len(j.def.GetTree().GetRefresh().GetMends()) > 0:
		return j.sourceNo, source
	}
	return 0, nil
}
