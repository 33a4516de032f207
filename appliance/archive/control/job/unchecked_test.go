package job_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
)

// resumes lets a held job go on.
func (r *rig) resumes(id uuid.UUID) {
	r.t.Helper()
	r.ok("resume", r.eng.Resolve(r.ctx(), id, job.Resume, "decided", job.By{}))
	r.nas.reconciles(resume)
	r.vault.reconciles(resume)
	r.proves(id)
}

func TestResumeConfirmsOnlyWhatTheDaemonAsked(t *testing.T) {
	t.Parallel()
	for _, consent := range []string{"", archive.AllowUnchecked} {
		r := newRig(t)
		id := r.released(time.Hour)
		r.pass(time.Hour)
		r.nas.accept(r.nas.one(archive.ExecuteStep))
		r.nas.does(id, pb.JobEventKind_JOB_EVENT_KIND_HELD, failing(pb.ErrorCode_ERROR_CODE_UNSUPPORTED), func(e *pb.JobEvent) {
			e.Error.Details = map[string]string{archive.ConsentDetail: consent}
		})
		r.vault.reconciles(hold)
		r.resumes(id)
		if purge := r.nas.one(archive.ExecuteStep).GetExecuteStep().GetPurge(); purge.GetAllowUnchecked() != (consent != "") {
			t.Errorf("consent %q: %v", consent, purge)
		}
	}
}

func TestLongReadingOfTheTrashNotifiesNobody(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(time.Hour)
	r.pass(time.Hour)
	r.nas.accept(r.nas.one(archive.ExecuteStep))
	r.clk.Advance(10 * time.Minute)
	r.nas.does(id, failedEvent, failing(pb.ErrorCode_ERROR_CODE_TIMEOUT))
	r.alerted(id, 0)
	r.pass(time.Minute)
	r.nas.step(id, purge)
	r.in(id, completed)
	r.alerted(id, 0)
}
