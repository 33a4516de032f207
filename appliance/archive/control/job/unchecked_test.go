package job_test

import (
	"strings"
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

// An evict from before the upgrade has no consent, and its daemon may not be upgraded yet when the retention ends.
func TestPurgeAtAnOlderDaemonNeedsConfirmation(t *testing.T) {
	t.Parallel()
	for _, upgraded := range []bool{false, true} {
		r := newRig(t)
		id := r.released(time.Hour)
		r.exec(`DELETE FROM daemon_capabilities WHERE name = '` + archive.CapSourceCheck + `'`)
		r.pass(time.Hour)
		if x := r.in(id, manual).Explanation; !strings.Contains(strings.Join(x.Sentences, " "), "daemon nas is too old to check") {
			t.Fatalf("%+v", x)
		}
		r.nas.reconciles(hold)
		r.vault.reconciles(hold)
		if upgraded {
			r.nas.register()
		}
		r.resumes(id)
		// An older daemon does not know the field, and one that was upgraded is to check.
		if purge := r.nas.one(archive.ExecuteStep).GetExecuteStep().GetPurge(); purge == nil || purge.GetAllowUnchecked() {
			t.Errorf("upgraded %v: %v", upgraded, purge)
		}
		if confirmed := r.show(id).Asked().AllowUnchecked; confirmed == upgraded {
			t.Errorf("upgraded %v, confirmed %v", upgraded, confirmed)
		}
	}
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
