package job_test

import (
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Archive 2.6: neither an acknowledgement nor full progress ends a step.
func TestOnlyAStoredCompletionStartsTheNextStep(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.begin()
	silent := func() {
		t.Helper()
		r.run()
		r.nas.nothing()
		r.vault.nothing()
	}

	r.nas.accept(r.nas.one(archive.AssignJob))
	assignment := r.vault.one(archive.AssignJob)
	silent()
	r.vault.accept(assignment)
	if d := r.in(id, running); d.Sequence != 0 {
		t.Errorf("the assignment took the sequence to %d", d.Sequence)
	}

	r.nas.accept(r.nas.one(archive.ExecuteStep))
	silent()
	r.nas.does(id, startedEvent)
	r.nas.does(id, progressEvent, func(e *pb.JobEvent) { e.Progress.FractionComplete = 1 })
	completion := r.nas.emit(id, completedEvent)
	silent()

	r.nas.deliver(completion)
	r.nas.nothing()
	r.vault.step(id, transfer)
}
