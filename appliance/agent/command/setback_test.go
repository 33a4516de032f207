package command_test

import (
	"context"
	"testing"
	"time"

	"signalbox/appliance/agent/command"
)

// TestDeadlineAfterTheClockWasSetBack wants a command that was issued before to time out within its timeout, not a day
// later, and the sweep to write nothing when no deadline is too far away.
func TestDeadlineAfterTheClockWasSetBack(t *testing.T) {
	const setBack = 24 * time.Hour
	t.Parallel()
	r := newCommandRig(t)
	ctx := context.Background()
	early := r.issue("restart_worker", restartPayload)
	r.clock.Advance(-setBack)
	late := r.issue("restart_worker", restartPayload)
	if n, err := r.cmds.SweepTimeouts(ctx); n != 0 || err != nil {
		t.Fatalf("%d, %v", n, err)
	}
	writes := r.st.writes()
	if n, err := r.cmds.SweepTimeouts(ctx); n != 0 || err != nil || r.st.writes() != writes {
		t.Fatalf("%d, %v, %d writes", n, err, r.st.writes()-writes)
	}
	at, err := r.cmds.NextDeadline(ctx)
	if want := r.clock.Now().Add(time.Minute + time.Microsecond); err != nil || !at.Equal(want) {
		t.Errorf("next deadline %v, want %v, %v", at, want, err)
	}
	r.clock.Advance(at.Sub(r.clock.Now()))
	if n, err := r.cmds.SweepTimeouts(ctx); n != 2 || err != nil {
		t.Errorf("%d timed out, %v", n, err)
	}
	for _, c := range []command.Command{early, late} {
		if got := r.get(c); got.Status != command.TimedOut {
			t.Errorf("%+v", got)
		}
	}
}
