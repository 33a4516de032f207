package bridge_test

import (
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/room/bridge"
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
		r.want(r.column(`SELECT state FROM room_orders ORDER BY item_no`), "running", "queued")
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

func (r *rig) enable(enabled bool) {
	must(r.Update(ctx, r.admin, r.id, bridge.Change{Enabled: &enabled}))
	synctest.Wait()
}

func (r *rig) notices(part string) []string {
	return r.column(`SELECT body FROM room_items WHERE automatic AND instr(body, '` + part + `')`)
}

func TestRunsAreHeldWhileTheirBridgeIsDisabled(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		stopped := r.write("ann", "@helper drop table orders")
		kept := r.write("ann", "@helper count orders")
		r.enable(false)
		r.event("ann", chat.Event{ThreadID: stopped, Text: "!stop"})
		r.event("eve", chat.Event{ThreadID: kept, Text: "!stop"})
		r.want(r.startRuns())
		r.say(r.bob, "@helper from the console")
		r.write("ann", "!stop @other")
		r.enable(true)
		r.want(r.startRuns(), "count orders", "from the console")
		r.want(r.statuses(), "helper was stopped by Ann Lee before it began", "**Running**", "**Running**")
	})
}

func TestHeldRunsExpire(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper drop table orders")
		r.enable(false)
		r.want(r.startRuns())
		pass(25 * time.Hour)
		r.want(r.startRuns())
		r.want(r.notices("in time"), "helper did not get to this message in time")
	})
}

func TestUnpairingEndsHeldRuns(t *testing.T) {
	removals := map[string]func(*rig) error{
		"unpaired": func(r *rig) error { return r.Unpair(ctx, r.admin, r.id, r.room.ID) },
		"removed":  func(r *rig) error { return r.Delete(ctx, r.admin, r.id) },
	}
	states := map[string]func(*rig){
		"healthy":  func(*rig) {},
		"failing":  func(r *rig) { r.outside.set(func() { r.outside.down = true }) },
		"disabled": func(r *rig) { r.enable(false) },
		"stalled": func(r *rig) {
			r.stall(true)
			pass(time.Minute)
			r.want(r.startRuns())
		},
	}
	for removal, remove := range removals {
		for state, enter := range states {
			t.Run(removal+"/"+state, func(t *testing.T) {
				scenario(t, func(r *rig) {
					r.link("ann", r.ann)
					r.write("ann", "@helper drop table orders")
					enter(r)
					r.say(r.bob, "@helper from the console")
					ok(remove(r))
					if state == "healthy" {
						r.want(r.startRuns(), "drop table orders", "from the console")
						return
					}
					r.want(r.startRuns(), "from the console")
					r.want(r.notices("did not start"), "helper did not start")
				})
			})
		}
	}
}
