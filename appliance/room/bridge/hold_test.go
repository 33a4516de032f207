package bridge_test

import (
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

func (r *rig) stall(stalled bool) {
	r.outside.set(func() { r.outside.stalled = stalled })
	synctest.Wait()
}

func TestARunThatHasWaitedNeedsWordFromItsChannel(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		stopped := r.write("ann", "@helper drop table orders")
		r.write("ann", "@helper count orders")
		r.stall(true)
		r.event("ann", chat.Event{ThreadID: stopped, Text: "!stop"})
		pass(time.Minute)
		r.say(r.bob, "@helper from the console")
		r.want(r.startRuns(), "from the console")
		before := time.Now()
		r.want(r.startRuns())
		if time.Since(before) > 0 {
			t.Error("the runner waited for the same check again")
		}
		r.stall(false)
		r.want(r.startRuns(), "count orders")
	})
}

func TestOldWordFromTheChannelStartsNoRun(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper drop table orders")
		r.stall(true)
		pass(time.Minute)
		r.want(r.startRuns())
		r.stall(false)
		r.stall(true)
		pass(time.Minute)
		r.want(r.startRuns())
	})
}

func TestAConsoleMessageTakesNoUncheckedOrderAlong(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		root := r.say(r.ann, "@helper from the console")
		r.event("ann", chat.Event{ThreadID: "1", Text: "@helper drop table orders"})
		if r.last().ThreadID != root.ID {
			t.Fatal("the order is in another thread")
		}
		r.stall(true)
		pass(time.Minute)
		r.want(r.startRuns(), "from the console")
		r.want(r.column(`SELECT state FROM room_runs ORDER BY item_no`), "running", "queued")
	})
}

func TestAHealthyBridgeDelaysNoRun(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper waited")
		pass(time.Hour)
		before := time.Now()
		r.want(r.startRuns(), "waited")
		r.write("ann", "@helper fresh")
		r.stall(true)
		r.want(r.startRuns(), "fresh")
		if time.Since(before) > 0 {
			t.Error("a run was delayed")
		}
	})
}
