package job_test

import (
	"errors"
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/fault"
)

// TestPreflightAfterAnUnknownOutcome: the write that had a job wait for its preflight was stored and nobody heard of it, so
// that nobody was told to run the preflight either.
func TestPreflightAfterAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	boom := errors.New("boom")
	t.Run("start", func(t *testing.T) {
		t.Parallel()
		r := newRig(t)
		r.run()
		p := r.preview(r.request(), r.checks.def)
		r.after.Arm(boom, 1)
		if _, err := r.eng.Start(r.ctx(), p, job.StartOptions{}, job.By{Principal: "ann"}); !fault.Is(err, fault.OutcomeUnknown) {
			t.Fatal(err)
		}
		r.ok("work", r.eng.WorkOn(r.ctx()))
		if n := r.number(`SELECT count(*) FROM archive_jobs WHERE state = ?`, assigning); n != 1 {
			t.Errorf("%d jobs are being assigned", n)
		}
	})
	t.Run("registration", func(t *testing.T) {
		t.Parallel()
		r := newRig(t)
		r.checks.out = []job.Outcome{{Wait: pb.WaitReason_WAIT_REASON_CLIENT_OFFLINE, Error: &pb.ErrorDetail{
			Code: pb.ErrorCode_ERROR_CODE_UNAVAILABLE, Retryable: true, Message: "vault is offline"}}}
		r.vault.offline()
		id := r.begin()
		r.in(id, waiting, pb.WaitReason_WAIT_REASON_CLIENT_OFFLINE)
		r.after.Arm(boom, 1)
		if err := r.vault.tryRegister(); err == nil {
			t.Fatal("the registration was answered")
		}
		r.in(id, preflightState)
		r.ok("work", r.eng.WorkOn(r.ctx()))
		r.in(id, assigning)
	})
}

// TestGoAheadAfterAnUnknownOutcome: the snapshot was stored and nobody heard of it. The daemon holds its events back until a
// go-ahead that is owed by nobody, so its connection must end.
func TestGoAheadAfterAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	id := r.begin()
	r.assignAll()
	r.nas.accept(r.nas.one(archive.ExecuteStep))
	r.nas.emit(id, startedEvent)
	r.nas.register()
	r.nas.accept(r.nas.one(archive.RequestJobSnapshot))
	r.after.Arm(errors.New("boom"), 1)
	if err := r.eng.Snapshot(r.ctx(), r.nas.link, r.nas.snapshotParts(id)[0]); !fault.Is(err, fault.OutcomeUnknown) {
		t.Fatal(err)
	}
	r.in(id, running)
	if acks, err := r.eng.Acks(r.ctx(), r.nas.link); !fault.Is(err, fault.Internal) {
		t.Fatalf("the connection goes on: %v, %v", acks, err)
	}
	r.nas.register()
	r.nas.nothing()
	if len(r.nas.acks) != 1 || !r.nas.acks[0].GoAhead {
		t.Fatalf("acks %v", r.nas.acks)
	}
}

// TestDoubtEndsWithItsRegistration: a registration of unknown outcome was not stored, so the next one has the same generation.
// All that this one decided is committed, and its connection goes on.
func TestDoubtEndsWithItsRegistration(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.begin()
	r.assignAll()
	r.nas.accept(r.nas.one(archive.ExecuteStep))
	// A deferred reference to nothing has the COMMIT itself fail.
	r.exec(`CREATE TABLE spoils (daemon_no INTEGER REFERENCES daemons DEFERRABLE INITIALLY DEFERRED)`)
	r.exec(`CREATE TRIGGER spoil AFTER UPDATE ON daemons BEGIN INSERT INTO spoils VALUES (-1); END`)
	if r.nas.tryRegister() == nil || !fault.Is(r.db.Trouble(), fault.OutcomeUnknown) {
		t.Fatal(r.db.Trouble())
	}
	r.exec(`DROP TRIGGER spoil`)
	r.nas.sending = nil // closed by the first attempt
	r.nas.register()
	if acks, err := r.eng.Acks(r.ctx(), r.nas.link); err != nil || len(acks) != 1 || !acks[0].GoAhead {
		t.Fatalf("acks %v, %v", acks, err)
	}
}
