package bulkretry_test

import (
	"maps"
	"testing"

	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
)

func (r *rig) setPaused(b bulkretry.BulkRetry, paused bool) {
	r.t.Helper()
	if b, err := r.service.SetPaused(r.t.Context(), operator, r.project.No, b.Parent.ID, paused); err != nil || (b.PausedAt != nil) != paused {
		r.t.Fatalf("paused at %v, %v", b.PausedAt, err)
	}
}

func TestPauseOutlastsRestartAndDeadline(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail(taskIDs(5)...)
	b := r.start(r.request(""))
	r.turn()
	if _, err := r.claim(); err != nil {
		t.Fatal(err)
	}
	if err := r.pay(); err != nil {
		t.Fatal(err)
	}
	r.turn() // one is done, the agent has one, and one is issued but not taken
	r.setPaused(b, true)
	r.setPaused(b, true)
	r.work()
	r.restart()
	if err := r.sweep(2 * r.opts.ParentTimeout); err != nil {
		t.Fatal(err)
	}
	r.work()
	if b = r.get(b); !b.IsOpen || b.Completed != 2 || b.Waiting() != 3 || len(r.retried) != 2 {
		t.Fatalf("while paused: %+v, retried %v", b, r.retried)
	}
	if e, err := r.cmds.Explain(t.Context(), r.project.No, b.Parent.ID); err != nil || e.WaitingFor != command.WaitsForResume {
		t.Errorf("waits for %q, %v", e.WaitingFor, err)
	}
	r.setPaused(b, false)
	r.work()
	want := map[string]int{"t-1": 1, "t-2": 1, "t-3": 1, "t-4": 1, "t-5": 1}
	if b = r.get(b); b.Parent.Status != command.Completed || !maps.Equal(r.retried, want) {
		t.Errorf("%s, retried %v", b.Parent.Status, r.retried)
	}
	if n := r.count(`SELECT count(*) FROM audit_log WHERE action LIKE 'command.bulk_retry.%'`); n != 2 {
		t.Errorf("%d audit rows for one pause and one resume", n)
	}
	if _, err := r.service.SetPaused(t.Context(), operator, r.project.No, b.Parent.ID, true); !fault.Is(err, fault.Conflict) {
		t.Errorf("pause after the end: %v", err)
	}
}

func TestCancelWhilePaused(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail(taskIDs(3)...)
	b := r.start(r.request(""))
	r.turn()
	r.setPaused(b, true)
	r.clock.Advance(2 * r.opts.ParentTimeout)
	if b, err := r.service.Cancel(t.Context(), operator, r.project.No, b.Parent.ID); err != nil || b.Cancelled != 3 || b.PausedAt != nil {
		t.Errorf("%+v, %v", b, err)
	}
}
