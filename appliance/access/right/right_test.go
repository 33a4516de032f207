package right_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/wake"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errRevoked = errors.New("revoked")

// world lets a test take the steps of a commit one by one.
type world struct {
	hub     *wake.Hub
	clock   *clock.Fake
	until   time.Time
	revoked atomic.Bool
	proofs  atomic.Int64
	hook    func()
}

func newWorld() *world { return &world{hub: wake.New(), clock: clock.NewFake(time.Unix(1, 0))} }

func (w *world) Hint(fn func()) { w.hook = fn }

func (w *world) prove(context.Context) (time.Time, error) {
	w.proofs.Add(1)
	if w.revoked.Load() {
		return time.Time{}, errRevoked
	}
	return w.until, nil
}

func (w *world) hold(t *testing.T) *right.Right {
	t.Helper()
	r, err := right.Hold(t.Context(), w.hub, w.clock, "key", w.prove)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Release)
	return r
}

func TestCommitCountsBeforeItsHint(t *testing.T) {
	w := newWorld()
	early := w.hold(t)
	right.Changing(w, w.hub, "key")
	late := w.hold(t)
	if err := early.Check(); err != nil {
		t.Fatalf("before the commit: %v", err)
	}
	w.revoked.Store(true)
	for _, r := range []*right.Right{early, late} {
		if err := r.Check(); !errors.Is(err, errRevoked) || !errors.Is(context.Cause(r.Context()), errRevoked) {
			t.Errorf("after the commit: %v, context %v", err, context.Cause(r.Context()))
		}
	}
}

func TestChangeDuringTheFirstProofIsNotMissed(t *testing.T) {
	w := newWorld()
	_, err := right.Hold(t.Context(), w.hub, w.clock, "key", func(ctx context.Context) (time.Time, error) {
		until, err := w.prove(ctx)
		if err == nil {
			right.Changing(w, w.hub, "key")
			w.revoked.Store(true)
			w.hook()
		}
		return until, err
	})
	if !errors.Is(err, errRevoked) || w.hub.Watchers("key") != 0 {
		t.Errorf("%v, %d watchers", err, w.hub.Watchers("key"))
	}
}

func TestCheckReadsNothingWithoutAChange(t *testing.T) {
	w := newWorld()
	right.Changing(w, w.hub, "key") // rolled back
	right.Changing(w, w.hub, "key")
	w.hook()
	r := w.hold(t)
	right.Changing(w, w.hub, "another key")
	if err := r.Check(); err != nil || w.proofs.Load() != 1 {
		t.Errorf("%v after %d proofs", err, w.proofs.Load())
	}
}

func TestCheckDoesNotWaitForTheTimerOfAnExpiry(t *testing.T) {
	w := newWorld()
	w.until = w.clock.Now().Add(time.Minute)
	r := w.hold(t)
	w.clock.Advance(time.Minute)
	if r.Check() == nil {
		t.Error("the right holds at its expiry")
	}
}
