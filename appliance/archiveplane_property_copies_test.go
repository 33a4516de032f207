package appliance_test

import (
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/wire/valid"
)

func (p *propJob) name() string   { return p.definition.GetSource().GetResourceId() }
func (p *propJob) restored() bool { return p.times[pb.JobStep_JOB_STEP_RESTORE] > 0 }
func (p *propJob) purged() bool   { return p.times[pb.JobStep_JOB_STEP_PURGE] > 0 }

// keepsACopy is the first invariant, never fewer than one complete copy: for every PURGE the target has shown its copy once
// more since the source gave up its own. No protocol can do better, for a disk may die right after it was looked at. It also
// fails the steps that need content which is gone.
func (s *propSteps) keepsACopy(p *propJob, t *daemon.Task) error {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	switch step := t.Execute.GetStep(); {
	case step == pb.JobStep_JOB_STEP_PURGE && p.shown < t.Execute.GetStepAttempt():
		s.w.fault(p, "PURGE %d may delete the last copy: the target has shown its own %d times, and lost it: %v", t.Execute.GetStepAttempt(),
			p.shown, s.w.lost[p.name()])
	case step == pb.JobStep_JOB_STEP_VERIFY && s.w.lost[p.name()], step == pb.JobStep_JOB_STEP_RESTORE && p.purged():
		return &daemon.StepError{Detail: valid.Detail(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "the content is gone")}
	}
	return nil
}

// show notes that a content tree was given out.
func (w *propWorld) show(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.jobs {
		if p.name() == name && p.times[pb.JobStep_JOB_STEP_RELEASE] > 0 {
			p.shown++
		}
	}
}

// mishap has the target lose a copy now and then, or a person change their mind.
func (f *propFleet) mishap() {
	f.t.Helper()
	switch list := f.jobs(); f.rng.IntN(6) {
	case 0:
		f.world.lose(fmt.Sprintf("content %02d", f.rng.IntN(propTransfers)))
	case 1, 2:
		if !f.crashed.Load() {
			f.Attempt("POST", "/jobs/"+list[len(list)-1-f.rng.IntN(3)].ID.String()+"/restore")
		}
	}
}

// lose takes content from the target, if it has come there.
func (w *propWorld) lose(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.jobs {
		if p.name() == name && p.times[pb.JobStep_JOB_STEP_COMMIT] > 0 {
			w.lost[name] = true
		}
	}
}

// wantedBack reports whether a person has reason to restore a held job. One that was restored too late is left to resolve.
func (f *propFleet) wantedBack(j propRow) bool {
	f.world.mu.Lock()
	defer f.world.mu.Unlock()
	p := f.world.jobs[j.ID]
	if p == nil || p.times[pb.JobStep_JOB_STEP_RELEASE] == 0 {
		return false
	}
	if j.Restores {
		return !p.purged()
	}
	return f.world.lost[p.name()]
}
