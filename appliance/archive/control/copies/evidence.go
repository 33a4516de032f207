package copies

import (
	"cmp"
	"math"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/store"
)

// OnEvidence is told, in its transaction, that the evidence of a step was stored.
func (s *Service) OnEvidence(tx *store.Tx, jobNo int64, step pb.JobStep) error {
	return s.learn(tx, done{jobNo, step}, true)
}

// learn takes from a completed step what it says of copies. The inventory may be younger than a step that is not news.
func (s *Service) learn(tx *store.Tx, d done, news bool) error {
	if d.step < pb.JobStep_JOB_STEP_VERIFY || d.step == pb.JobStep_JOB_STEP_PURGE {
		return nil
	}
	j, err := selectProven(tx, d.jobNo)
	if err != nil || j.def.GetJobId() == "" || j.sourceNo == 0 || j.targetNo == 0 { // a job that only a daemon knew
		return err
	}
	source := place{j.sourceNo, j.def.GetSource().GetResourceId()}
	switch d.step {
	case pb.JobStep_JOB_STEP_VERIFY:
		if kept := j.def.GetEviction().GetTargetCommit().GetResource(); kept != nil {
			return putReading(tx, place{j.targetNo, kept.GetResourceId()}, j.reading(kept))
		}
		return nil // it counts from the commit on
	case pb.JobStep_JOB_STEP_COMMIT:
		made := j.steps[d.step].GetCommit().GetResource()
		at := place{j.targetNo, made.GetResourceId()}
		if err := putReading(tx, at, j.reading(made)); err != nil {
			return err
		}
		if err := deleteSuperseded(tx, at); err != nil {
			return err
		}
		if j.def.GetTree().GetRefresh() != nil { // it may have left the fingerprint as it was
			if err := inventory.MarkTreeOutdated(tx, at.daemonNo, at.resource); err != nil {
				return err
			}
		}
		if j.def.GetOperation() == pb.JobOperation_JOB_OPERATION_TRANSFER {
			// Files that a member of the group had brought were not copied by this job, but read on both sides like the others.
			fromMembers := len(j.def.GetBaseline().GetHeldBy()) > 0
			whole := j.def.GetTree().GetRefresh() == nil && j.present() == 0 && !fromMembers
			if plain(made.GetIdentity()) {
				whole = whole && !j.def.GetBaseline().GetBackendHasResource()
				if err := cmp.Or(noteWholeJob(tx, at, j), renewComparisonsWith(tx, at, whole), learnRestored(tx, j.no, at)); err != nil {
					return err
				}
			}
			if err := putOrigin(tx, at, source, j.linked(), whole); err != nil {
				return err
			}
			if whole || fromMembers {
				if err := putSent(tx, source, j.reading(made)); err != nil {
					return err
				}
			}
		}
		return s.outdate(tx, at)
	case pb.JobStep_JOB_STEP_RESTORE:
		if err := s.outdate(tx, source); err != nil || !news {
			return err
		}
		return setChanged(tx, source, restored)
	case pb.JobStep_JOB_STEP_RELEASE:
		if news {
			if err := cmp.Or(markGone(tx, source), watchEviction(tx, j.no, j.def), expectEvicted(tx, j.no, j.def)); err != nil {
				return err
			}
		}
	}
	return s.outdate(tx, source)
}

func (j *proven) present() uint32 {
	return j.steps[pb.JobStep_JOB_STEP_MATERIALIZE].GetMaterialize().GetFilesAlreadyPresent()
}

// reading is what VERIFY read of a resource: in a transfer the requested files, otherwise all of a plain tree.
func (j *proven) reading(of *pb.ResourceRef) reading {
	r := reading{key: KeyOf(of.GetIdentity()), at: j.verifiedAt, jobNo: j.no, files: math.MaxUint32,
		bytes: int64(min(j.steps[pb.JobStep_JOB_STEP_VERIFY].GetVerify().GetBytesRead(), math.MaxInt64))}
	if j.def.GetOperation() == pb.JobOperation_JOB_OPERATION_TRANSFER {
		requested, _ := archive.ReadIndexSet("requested", j.def.GetRequested()) // the job was made with it
		r.files = int64(requested.Count())
	}
	return r
}

// linked reports whether files came all the way from the source without being copied once. Only a carrier over a shared
// directory can link, and it names its methods.
func (j *proven) linked() bool {
	staged := j.steps[pb.JobStep_JOB_STEP_STAGE].GetStage().GetMethods()
	carried := j.steps[pb.JobStep_JOB_STEP_TRANSFER].GetTransfer().GetCarrierDetail()
	made := j.steps[pb.JobStep_JOB_STEP_MATERIALIZE].GetMaterialize().GetMethods()
	return staged["HARDLINK"]+staged["REFLINK"] > 0 && (strings.Contains(carried, "HARDLINK") || strings.Contains(carried, "REFLINK")) &&
		made["HARDLINK"]+made["REFLINK"]+made["RENAME"] > 0
}
