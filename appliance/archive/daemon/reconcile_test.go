package daemon_test

import (
	"testing"
	"testing/synctest"

	pb "signalbox/appliance/archive/archivepb"
)

func TestRetiringALeaseRemovesNothingAndSparesOtherJobs(t *testing.T) { reconcileOneOfTwo(t, resume) }
func TestHoldingAJobRemovesNothingAndSparesOtherJobs(t *testing.T)    { reconcileOneOfTwo(t, hold) }

// Archive 2.6, 4.2: Undo and Close remove a job's files, so a ReconcileJob must call neither.
func reconcileOneOfTwo(t *testing.T, disposition pb.ReconcileDisposition) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		w := r.accept()
		begin := func(p *plan) (*pb.Command, *call) {
			p.assigned(w)
			w.noEvents()
			lease := p.execute(materialize, 1)
			w.accepted(lease)
			worker := r.call("run")
			p.took(w, started)
			return lease, worker
		}
		stale, other := newAdopt(), newAdopt()
		lease, staleWorker := begin(stale)
		_, otherWorker := begin(other)

		command := stale.reconcile(disposition)
		if disposition == resume {
			command = stale.reconcile(disposition, lease)
		}
		w.accepted(command)
		synctest.Wait()
		if staleWorker.ctx.Err() == nil || otherWorker.ctx.Err() != nil {
			t.Fatalf("%v: the job's worker has %v, the other's %v", disposition, staleWorker.ctx.Err(), otherWorker.ctx.Err())
		}
		if len(r.steps.calls) > 0 {
			t.Errorf("%v called %s", disposition, (<-r.steps.calls).kind)
		}

		otherWorker.end <- result{evidence: evidence(materialize)}
		other.took(w, completed)
	})
}
