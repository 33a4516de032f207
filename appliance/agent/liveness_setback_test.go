package agent_test

import (
	"testing"
	"time"

	"signalbox/appliance/agent"
)

// setBack is how far the clock is set back in these tests: rows that were written before lie a day in the future.
const setBack = 24 * time.Hour

// TestSilentAgentAfterTheClockWasSetBack wants an agent that is never heard again offline within the timeout, counted from
// when the sweep finds its stamp in the future, and one that goes on untouched.
func TestSilentAgentAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newDirBench(t)
	_, silent := b.mint("silent")
	_, alive := b.mint("alive")
	for _, p := range []*agent.Peer{&silent, &alive} {
		p.Worker = "w1"
		b.online(*p, fullHello())
	}
	b.clk.Advance(-setBack)
	touch := func() {
		t.Helper()
		if err := b.TouchLongPoll(ctx, alive); err != nil {
			t.Fatal(err)
		}
	}
	touch()
	if at := b.agent(alive).LastSeenAt; at == nil || !at.Equal(b.clk.Now()) {
		t.Errorf("heard after the clock was set back: seen at %v", at)
	}
	if n, err := b.SweepOffline(ctx); n != 0 || err != nil {
		t.Errorf("the first sweep: %d offline, %v", n, err)
	}
	b.clk.Advance(time.Minute)
	touch()
	for _, want := range []int{1, 0} {
		if n, err := b.SweepOffline(ctx); n != want || err != nil {
			t.Errorf("%d offline, want %d, %v", n, want, err)
		}
	}
	if a := b.agent(silent); a.State != agent.Offline {
		t.Errorf("the silent one is %s", a.State)
	}
	if a := b.agent(alive); a.State != agent.Online {
		t.Errorf("the other is %s", a.State)
	}
}

// TestSocketThatEndsAfterTheClockWasSetBack has the end of an old socket recorded after its worker came back: whose
// connection is newer is no question of clocks.
func TestSocketThatEndsAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	b := newDirBench(t)
	_, p := b.mint("one")
	p.Worker = "w1"
	old := b.online(p, fullHello())
	b.clk.Advance(-setBack)
	at := b.online(p, fullHello())
	if err := b.WorkerOffline(ctx, p, true, old, agent.EndConnectionLost); err != nil {
		t.Fatal(err)
	}
	slots, err := b.AgentWorkers(ctx, b.shop.No, p.AgentID, agent.SlotKey{}, 100)
	if err != nil || len(slots) != 1 || slots[0].State != agent.Online || b.agent(p).State != agent.Online {
		t.Fatalf("the newer connection was ended: %+v, %v", slots, err)
	}
	if err := b.WorkerOffline(ctx, p, true, at, agent.EndConnectionLost); err != nil || b.agent(p).State != agent.Offline {
		t.Errorf("%s after the end of the newer, %v", b.agent(p).State, err)
	}
}
