package job_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/fault"
)

// obeys has the daemon do all that it is told, and returns the steps among that.
func (a *actor) obeys(id uuid.UUID) (steps []pb.JobStep) {
	a.r.t.Helper()
	for list := a.take(); len(list) > 0; list = a.take() {
		for _, c := range list {
			if a.accept(c); c.GetExecuteStep() != nil {
				steps = append(steps, c.GetExecuteStep().GetStep())
				a.does(id, completedEvent)
			}
		}
	}
	return steps
}

// TestRestoreAtAnyMoment: the target says nothing from the request until the job is over.
func TestRestoreAtAnyMoment(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(*rig, uuid.UUID){
		"in the retention": func(*rig, uuid.UUID) {},
		"target offline":   func(r *rig, _ uuid.UUID) { r.vault.offline(); r.pass(time.Hour) },
		"target dies reading": func(r *rig, id uuid.UUID) {
			r.pass(48 * time.Hour)
			r.vault.accept(r.vault.one(archive.ExecuteStep))
			r.vault.emit(id, startedEvent)
			r.vault.offline()
		},
		"held": func(r *rig, id uuid.UUID) {
			r.checks.lost = gone()
			r.pass(time.Hour)
			r.nas.obeys(id)
			r.vault.obeys(id)
		},
		"held, not told": func(r *rig, _ uuid.UUID) { r.checks.lost = gone(); r.pass(time.Hour) },
		"purge not sent": func(r *rig, _ uuid.UUID) { r.pass(time.Hour) },
		"purge accepted": func(r *rig, _ uuid.UUID) { r.pass(time.Hour); r.nas.accept(r.nas.one(archive.ExecuteStep)) },
		"source lost its database": func(r *rig, id uuid.UUID) {
			r.nas.jobs, r.nas.epoch, r.nas.last = map[string]*part{}, uuid.New(), 0
			r.nas.register()
			r.in(id, manual)
		},
		"source has an old database": func(r *rig, id uuid.UUID) {
			k := r.nas.part(id).cursor
			k.Revision, k.LastEventSequence, k.Committed, k.CommitEvidenceSha256 = 1, 0, false, ""
			r.nas.register()
			r.in(id, manual)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			id := r.released(time.Hour)
			before(r, id)
			for range 2 {
				r.ok("restore", r.eng.Restore(r.ctx(), id, "wanted", job.By{}))
			}
			if r.audited("archive.job.restore", id) == 0 {
				t.Error("no audit row")
			}
			r.restart()
			r.nas.register()
			r.pass(2 * time.Hour)
			if steps := r.nas.obeys(id); len(steps) != 1 || steps[0] != restoreStep {
				t.Fatalf("the source did %v\n%s", steps, r.story(id))
			}
			r.in(id, cancelled)
			r.vault.register()
			r.vault.obeys(id)
			d := r.in(id, cancelled)
			if last := d.Steps[2]; last.Step != restoreStep || last.State != job.StepDone || len(d.Reservations)+len(d.Alerts) != 0 ||
				!d.Participants[0].Closed || !d.Participants[1].Closed {
				t.Fatalf("%+v\n%s", d, r.story(id))
			}
			r.wants("again", r.eng.Restore(r.ctx(), id, "", job.By{}), fault.Conflict, "restored already")
		})
	}
}

func TestRestoreIsRefusedWithoutATrash(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.move()
	refused := func(id uuid.UUID, words string) {
		t.Helper()
		before := r.digest()
		if r.wants("restore", r.eng.Restore(r.ctx(), id, "", job.By{}), fault.Conflict, words); r.digest() != before {
			t.Fatal("a refusal changed something")
		}
	}
	refused(r.show(id).Parent, "no eviction")
	refused(id, "jobs cancel")
	r.vault.step(id, verify)
	r.nas.step(id, release)
	r.exec(`DELETE FROM daemon_capabilities WHERE name = 'resource.restore'`)
	refused(id, "daemon nas does not offer resource.restore")
	r.pass(archive.DefaultTrashRetention)
	r.proves(id)
	r.nas.step(id, purge)
	refused(id, "is purged")
}
