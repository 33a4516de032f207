package job_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/fault"
)

// committingMove brings a move into the COMMIT of its transfer.
func (r *rig) committingMove() uuid.UUID {
	r.t.Helper()
	id, err := r.eng.Start(r.ctx(), r.preview(r.request(), r.checks.def), job.StartOptions{EvictAfter: true}, job.By{Principal: "ann"})
	r.ok("start", err)
	r.run()
	r.upTo(id, commit)
	r.vault.accept(r.vault.one(archive.ExecuteStep))
	r.vault.does(id, startedEvent)
	return id
}

func (r *rig) cancel(id uuid.UUID) error {
	return r.eng.Cancel(r.ctx(), id, "", job.By{Principal: "ann"})
}

// TestCancelOfAMoveOutlivesTheCommit cancels in each state from which the transfer can still complete.
func TestCancelOfAMoveOutlivesTheCommit(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(*rig, uuid.UUID){
		"running": func(*rig, uuid.UUID) {},
		"committed": func(r *rig, id uuid.UUID) {
			r.exec(`UPDATE archive_jobs SET committed = 1`)
		},
		"offline": func(r *rig, _ uuid.UUID) { r.vault.offline() },
		"failing": func(r *rig, _ uuid.UUID) {
			r.exec(`UPDATE archive_jobs SET state = ?, outcome = ?`, int32(cancelling), int32(failed))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			id := r.committingMove()
			before(r, id)
			r.ok("cancel", r.cancel(id))
			r.wants("cancel again", r.cancel(id), fault.Conflict, "cancelled already")
			end := r.vault.emit(id, completedEvent)
			r.restart()
			r.nas.register()
			r.vault.register()
			for _, c := range r.vault.take() {
				if c.GetRequestJobSnapshot() != nil {
					r.vault.accept(c)
					r.vault.snapshot(id)
				}
			}
			r.vault.deliver(end)
			r.in(id, completed)
			if r.number(`SELECT count(*) FROM archive_jobs`) != 1 || !strings.Contains(r.story(id), "evict_dropped") {
				t.Errorf("the move went on:\n%s", r.story(id))
			}
		})
	}
}

func TestCancelOfAMoveWhoseEvictWasJustCreated(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.committingMove()
	r.vault.does(id, completedEvent)
	offered := func() bool { return slices.Contains(r.show(id).Offers, job.Offer{Name: "cancel"}) }
	if !offered() {
		t.Error("no cancel is offered")
	}
	r.ok("cancel", r.cancel(id))
	r.run()
	if r.number(`SELECT count(*) FROM archive_jobs WHERE operation = 3 AND state = ?`, int32(cancelled)) != 1 || offered() {
		t.Errorf("the evict goes on, or a second cancel is offered:\n%s", r.story(id))
	}
	r.in(id, completed)
}

func TestCancelOfAHeldMoveDropsItsEvict(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.committingMove()
	r.vault.does(id, heldEvent, failing(pb.ErrorCode_ERROR_CODE_READ_ERROR))
	r.ok("cancel", r.cancel(id))
	r.in(id, manual)
	r.ok("resume", r.eng.Resolve(r.ctx(), id, job.Resume, "the disk is back", job.By{}))
	if x := r.show(id).Explanation; !strings.Contains(strings.Join(x.Sentences, " "), "the source is not evicted") {
		t.Errorf("%+v", x)
	}
}

// TestLateCancelOfAnEvictWhoseSourceCannotRestore has a daemon from before RESTORE.
func TestLateCancelOfAnEvictWhoseSourceCannotRestore(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.move()
	r.exec(`DELETE FROM daemon_capabilities`)
	r.vault.step(id, verify)
	r.nas.accept(r.nas.one(archive.ExecuteStep))
	r.nas.does(id, startedEvent)
	r.ok("cancel", r.cancel(id))
	r.nas.does(id, completedEvent)
	r.clk.Advance(2 * archive.DefaultTrashRetention)
	r.run()
	if d := r.in(id, manual); !strings.Contains(d.Explanation.Summary, "its purge was cancelled") {
		t.Errorf("%+v", d.Explanation)
	}
}
