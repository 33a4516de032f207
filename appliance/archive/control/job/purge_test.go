package job_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/wire/valid"
)

// released returns an EVICT whose content has just gone into the trash.
func (r *rig) released(retention time.Duration) uuid.UUID {
	r.t.Helper()
	r.checks.def.Policies.TrashRetention = durationpb.New(retention)
	id := r.move()
	r.vault.step(id, verify)
	r.nas.step(id, release)
	return id
}

// pass lets time pass.
func (r *rig) pass(d time.Duration) {
	r.t.Helper()
	r.clk.Advance(d)
	r.run()
}

// proves has the target read its copy again; the source gets nothing before that and the look at the tree.
func (r *rig) proves(id uuid.UUID) {
	r.t.Helper()
	r.nas.nothing()
	r.vault.step(id, verify)
	r.nas.nothing()
	r.run()
}

// alerted fails the test unless these are the open alerts of the job, and people were told so often in all.
func (r *rig) alerted(id uuid.UUID, told int, want ...archive.AlertKind) {
	r.t.Helper()
	var got []archive.AlertKind
	for _, a := range r.show(id).Alerts {
		got = append(got, a.Kind)
	}
	if !slices.Equal(got, want) || len(r.seen.told) != told {
		r.t.Fatalf("alerts %v, told %q; want %v, told %d times\n%s", got, r.seen.told, want, told, r.story(id))
	}
}

func gone() *pb.ErrorDetail { return valid.Detail(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "it is gone") }

func TestYoungReadingNeedsOnlyTheTree(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(time.Hour)
	r.pass(time.Hour)
	r.vault.nothing()
	r.nas.step(id, purge)
	if r.in(id, completed); r.checks.looks != 1 {
		t.Fatalf("%d looks", r.checks.looks)
	}
}

func TestPurgeWaitsForItsTarget(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(time.Hour)
	r.vault.offline()
	r.alerted(id, 0)
	r.pass(time.Hour)
	r.nas.register() // a job that is looked at again tells nobody again
	r.pass(48 * time.Hour)
	r.nas.nothing()
	x := r.in(id, waiting, pb.WaitReason_WAIT_REASON_CLIENT_OFFLINE).Explanation
	if x.WaitsFor != "daemon vault" || !strings.Contains(strings.Join(x.Sentences, " "), "The purge waits") || !strings.Contains(x.NextAction, "jobs restore") {
		t.Fatalf("%+v", x)
	}
	r.alerted(id, 1, archive.AlertPurgeWaits)
	r.vault.register()
	r.alerted(id, 1)
	r.proves(id)
	r.nas.step(id, purge)
	r.in(id, completed)
}

func TestTargetThatCannotTellIsAskedAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(time.Hour)
	r.checks.lost = valid.Detail(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "the disk is not mounted")
	r.pass(time.Hour)
	r.alerted(id, 0)
	for range 2 * archive.StepAttempts {
		r.pass(5 * time.Minute)
		r.nas.nothing()
	}
	if d := r.in(id, waiting, pb.WaitReason_WAIT_REASON_RETRY_BACKOFF); d.RetryAt.Sub(r.clk.Now()) != 5*time.Minute {
		t.Fatalf("the next look is at %v", d.RetryAt)
	}
	r.alerted(id, 1, archive.AlertPurgeWaits)
	r.checks.lost = nil
	r.pass(5 * time.Minute)
	r.nas.step(id, purge)
}

func TestDiskThatIsAwayUsesUpNoReadings(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(48 * time.Hour)
	r.checks.lost = valid.Detail(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "the disk is not mounted")
	r.pass(48 * time.Hour)
	r.vault.accept(r.vault.one(archive.ExecuteStep))
	r.vault.does(id, failedEvent, failing(pb.ErrorCode_ERROR_CODE_UNAVAILABLE))
	for range 2 * archive.StepAttempts {
		r.pass(5 * time.Minute)
		r.vault.nothing()
	}
	if x := r.in(id, waiting, pb.WaitReason_WAIT_REASON_RETRY_BACKOFF).Explanation; !slices.Contains(x.Sentences, "Step VERIFY has failed 1 of 5 times.") {
		t.Fatalf("%+v", x)
	}
	r.alerted(id, 1, archive.AlertPurgeWaits)
	r.checks.lost = nil
	r.pass(5 * time.Minute)
	r.proves(id)
	r.nas.step(id, purge)
}

func TestLostCopyIsHeldAndReadAgainWhenResumed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(time.Hour)
	r.checks.lost = gone()
	r.pass(time.Hour)
	mend := func(told int) {
		r.in(id, manual)
		r.alerted(id, told, archive.AlertLastCopy)
		r.nas.reconciles(hold)
		r.vault.reconciles(hold)
		r.ok("resume", r.eng.Resolve(r.ctx(), id, job.Resume, "mended", job.By{}))
		r.nas.reconciles(resume)
		r.vault.reconciles(resume)
	}
	mend(1)
	r.checks.lost = nil
	r.vault.accept(r.vault.one(archive.ExecuteStep))
	r.vault.does(id, failedEvent, failing(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE))
	mend(2)
	r.proves(id)
	r.nas.step(id, purge)
	r.in(id, completed)
}

// TestInterruptedPurgeNeedsANewProof: the target loses its copy after the proof, while the PURGE is held up.
func TestInterruptedPurgeNeedsANewProof(t *testing.T) {
	t.Parallel()
	begun := func(r *rig, id uuid.UUID) {
		r.nas.accept(r.nas.one(archive.ExecuteStep))
		r.nas.does(id, startedEvent)
	}
	retired := func(r *rig) {
		r.nas.acks = nil
		c := r.nas.one(archive.ReconcileJob)
		if len(c.GetReconcileJob().GetRetireCommandIds()) != 1 || slices.ContainsFunc(r.nas.acks, (*pb.JobEventAck).GetGoAhead) {
			r.t.Fatalf("%v after %v", c, r.nas.acks)
		}
		r.nas.accept(c)
	}
	for name, interrupt := range map[string]func(*rig, uuid.UUID){
		"not sent, too late":       func(r *rig, _ uuid.UUID) { r.clk.Advance(2 * archive.PurgeDelay); r.nas.nothing() },
		"not sent, new connection": func(r *rig, _ uuid.UUID) { r.nas.register(); r.nas.nothing() },
		"lost with its connection": func(r *rig, _ uuid.UUID) { r.nas.take(); r.nas.register(); r.nas.reconciles(resume) },
		"begun, source restarts":   func(r *rig, id uuid.UUID) { begun(r, id); r.nas.register(); retired(r) },
		"begun, control restarts": func(r *rig, id uuid.UUID) {
			begun(r, id)
			r.restart()
			r.vault.register()
			r.nas.register()
			retired(r)
		},
		"begun, target goes away": func(r *rig, id uuid.UUID) { begun(r, id); r.vault.offline(); retired(r); r.vault.register() },
		"failed":                  func(r *rig, id uuid.UUID) { begun(r, id); r.nas.does(id, failedEvent); r.clk.Advance(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			id := r.released(time.Hour)
			r.pass(time.Hour)
			r.checks.lost = gone()
			interrupt(r, id)
			r.run()
			r.in(id, manual)
			r.nas.reconciles(hold)
			r.nas.nothing()
		})
	}
}

func TestLookAtTheTargetOutlivesARestart(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(0)
	r.restart()
	r.nas.register()
	r.vault.register()
	r.run()
	r.nas.step(id, purge)
}

func TestReleasePastItsCommitDoesNotExpire(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.move()
	r.vault.step(id, verify)
	r.nas.accept(r.nas.one(archive.ExecuteStep))
	r.nas.part(id).cursor.Committed = true
	r.nas.does(id, failedEvent)
	r.pass(25 * time.Hour)
	r.nas.step(id, release)
}

func TestPurgeThatWaitsForAUserAlertsAtOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(time.Hour)
	r.originHold = job.Hold{Why: "policy keep is disabled", Code: job.PolicyDisabled}
	r.pass(time.Hour)
	r.alerted(id, 1, archive.AlertPurgeWaits)
	if detail := r.show(id).Alerts[0].Detail; !strings.HasSuffix(detail, "while policy keep is disabled") {
		t.Error(detail)
	}
	r.originHold = job.Hold{}
	r.pass(5 * time.Minute)
	r.alerted(id, 1)
	r.nas.step(id, purge)
}

func TestEditedTrashIsExplainedFirst(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.released(time.Hour)
	r.pass(time.Hour)
	r.nas.accept(r.nas.one(archive.ExecuteStep))
	r.nas.does(id, pb.JobEventKind_JOB_EVENT_KIND_HELD, failing(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT), func(e *pb.JobEvent) {
		e.Error.Message, e.Error.Details = "a.flac differs", map[string]string{"path": "a.flac"}
	})
	if x := r.in(id, manual).Explanation; !strings.Contains(x.Summary, "differs from the copy") || !strings.Contains(x.Sentences[0], "a.flac") {
		t.Errorf("%s %q", x.Summary, x.Sentences)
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
