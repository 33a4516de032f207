package e2e

import (
	"fmt"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/wire/valid"
)

func (p *propJob) name() string   { return p.definition.GetSource().GetResourceId() }
func (p *propJob) restored() bool { return p.times[pb.JobStep_JOB_STEP_RESTORE] > 0 }
func (p *propJob) purged() bool   { return p.times[pb.JobStep_JOB_STEP_PURGE] > 0 }

// keepsEveryEdit is the first invariant: whatever a user finished writing before the last check is in some copy. Edits end with
// the purge, so a purged source must have had none since it was staged. keepsACopy sees to the other side. The caller holds mu.
func (w *propWorld) keepsEveryEdit() {
	for _, p := range w.jobs {
		if name := p.name(); p.purged() && w.written[name] != w.copied[name] {
			w.fault(p, "the source is purged after %d edits, and the copy has %d of them", w.written[name], w.copied[name])
		}
	}
}

// edit writes to the source, in its place or in the trash. Like a torrent client, the inventory does not notice.
func (w *propWorld) edit(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.jobs {
		if p.name() == name && p.purged() {
			return
		}
	}
	w.written[name]++
}

// edited reports whether the source of a job has an edit that its copy lacks.
func (w *propWorld) edited(id uuid.UUID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.jobs[id]
	return p != nil && w.written[p.name()] != w.copied[p.name()]
}

// handleEdits is what a step does about edits in the moment of its effect. The caller holds mu.
func (w *propWorld) handleEdits(p *propJob, step pb.JobStep) error {
	switch name := p.name(); {
	case step == pb.JobStep_JOB_STEP_STAGE && p.times[step] == 0:
		w.copied[name] = w.written[name]
	case step == pb.JobStep_JOB_STEP_RELEASE && w.rng.IntN(3) == 0:
		w.written[name]++ // between its check and the move into the trash
	case step == pb.JobStep_JOB_STEP_PURGE && w.written[name] != w.copied[name]:
		return &daemon.Held{Detail: valid.Detail(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the trash differs from the copy")}
	}
	return nil
}

// interfere has a user edit the source or cancel the job now and then, while a step is at work.
func (s *propSteps) interfere(p *propJob) {
	if s.w.chance(2) {
		s.w.edit(p.name())
	}
	if s.w.chance(1) {
		s.w.mu.Lock()
		defer s.w.mu.Unlock()
		s.w.cancels = append(s.w.cancels, p.id)
	}
}

// cancelAsked sends the cancels of interfere; it may be too late for them.
func (f *propFleet) cancelAsked() {
	f.t.Helper()
	f.world.mu.Lock()
	ids := f.world.cancels
	f.world.cancels = nil
	f.world.mu.Unlock()
	for _, id := range ids {
		if !f.crashed.Load() {
			f.Attempt("POST", "/jobs/"+id.String()+"/cancel")
		}
	}
}

// keepsACopy is never fewer than one complete copy: for every PURGE the target has shown its copy once
// more since the source gave up its own. No protocol can do better, for a disk may die right after it was looked at. It also
// fails the steps that need content which is gone, and the RELEASE of an edited source.
func (s *propSteps) keepsACopy(p *propJob, t *daemon.Task) error {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	switch step := t.Execute.GetStep(); {
	case step == pb.JobStep_JOB_STEP_PURGE && p.shown < t.Execute.GetStepAttempt():
		s.w.fault(p, "PURGE %d may delete the last copy: the target has shown its own %d times, and lost it: %v", t.Execute.GetStepAttempt(),
			p.shown, s.w.lost[p.name()])
	case step == pb.JobStep_JOB_STEP_RELEASE && t.Job.Record == nil && s.w.written[p.name()] != s.w.copied[p.name()]:
		return &daemon.StepError{Detail: valid.Detail(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the source is not what was copied")}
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

// mishap has the target lose a copy now and then, or a person edit a source in the trash or change their mind.
func (f *propFleet) mishap() {
	f.t.Helper()
	switch list := f.jobs(); f.rng.IntN(6) {
	case 0:
		f.world.lose(fmt.Sprintf("content %02d", f.rng.IntN(propTransfers)))
	case 3:
		if p := f.world.effects(list[len(list)-1].ID); p.times[pb.JobStep_JOB_STEP_RELEASE] > 0 {
			f.world.edit(p.name())
		}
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
	return f.world.lost[p.name()] || f.world.written[p.name()] != f.world.copied[p.name()]
}
