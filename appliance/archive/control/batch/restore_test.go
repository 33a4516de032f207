package batch

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/preflight"
)

var latestMail = archive.AsOriginal("tree:mail", archive.Latest)

// startRestore starts a restore of latestMail an hour after its preview. agreed is the ID of that folder as of the preview.
func (r *rig) startRestore() (batch, agreed string) {
	r.t.Helper()
	req := r.between("nas", "attic")
	req.Operation, req.ResourceID = transferJob, latestMail
	id, err := r.PreviewRestore(r.t.Context(), req.Target, Restore{Parts: []Part{{Name: "mail", Request: req}}}, "ann")
	r.must(err)
	r.rest()
	agreed = archive.AsOriginal("tree:mail", r.clock.Now())
	r.clock.Advance(time.Hour)
	r.must(r.Start(r.t.Context(), id.String(), "ann"))
	return id.String(), agreed
}

// changeSources gives resources another revision.
func (r *rig) changeSources(ids ...string) {
	r.tamper = func(id string, p *preflight.Preview) {
		if slices.Contains(ids, id) {
			p.SourceRev = "two"
		}
	}
}

func (r *rig) failJob(code pb.ErrorCode) {
	r.t.Helper()
	detail, err := proto.Marshal(&pb.ErrorDetail{Code: code, Message: "it went wrong"})
	r.must(err)
	r.exec(`UPDATE archive_jobs SET state = ?, error = ? WHERE state < 90`, int32(pb.JobState_JOB_STATE_FAILED), detail)
}

func (r *rig) restoreHasFailed(batch string) {
	r.t.Helper()
	r.running("")
	if it := r.item(batch, "mail"); it.State != Failed {
		r.t.Errorf("the item is %s", it.State)
	}
}

func TestARestoreTakesTheAgreedStateFromTheVersions(t *testing.T) {
	r := newRig(t, nil)
	_, agreed := r.startRestore()
	r.changeSources(latestMail)
	r.running(agreed)
}

func TestARestoreTakesNoOtherStateThanTheAgreedOne(t *testing.T) {
	r := newRig(t, nil)
	batch, agreed := r.startRestore()
	r.changeSources(latestMail, agreed)
	r.restoreHasFailed(batch)
}

func TestARestoreThatTheBackupOvertakesGetsOneMoreJob(t *testing.T) {
	r := newRig(t, nil)
	batch, agreed := r.startRestore()
	r.running(latestMail)
	r.changeSources(latestMail)
	r.failJob(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
	r.running(agreed)
	r.failJob(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
	r.restoreHasFailed(batch)
}

func TestARestoreThatFailsOtherwiseGetsNoMoreJobs(t *testing.T) {
	r := newRig(t, nil)
	batch, _ := r.startRestore()
	r.running(latestMail)
	r.failJob(pb.ErrorCode_ERROR_CODE_INTERNAL)
	r.restoreHasFailed(batch)
}
