package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
)

func reacted(messageID, reactionID string) chat.Event {
	return chat.Event{Kind: chat.StopReaction, MessageID: messageID, ReactionID: reactionID, Sender: chat.User{ID: "ann"}}
}

func (r *rig) orderStates() []string {
	return r.column(`SELECT trim(state || ' ' || hold || reason) FROM room_orders ORDER BY order_no`)
}

func TestAReactionCancelsWithItsAccountsPermissions(t *testing.T) {
	for name, c := range map[string]struct {
		account string
		prepare func(*rig)
		refusal string
	}{
		"the requester":    {"ann", func(*rig) {}, ""},
		"a colleague":      {"bob", func(*rig) {}, ""},
		"an allowed guest": {"gus", func(r *rig) { ok(r.AllowGuests(ctx, r.admin, r.id, r.helper.ID, true)) }, ""},
		"a guest":          {"gus", func(*rig) {}, "they are a guest here"},
		"a barred user":    {"bob", func(r *rig) { must(r.people.SetDisabled(ctx, r.admin, r.bob.ID, true)) }, "not an active member"},
		"against the policy": {"bob", func(r *rig) {
			r.exec(`UPDATE room_agents SET policy = '{"rules":[{"owner":true,"users":[],"agents":[]}]}'`)
			r.exec(`UPDATE rooms SET cast_revision = cast_revision + 1`)
		}, "only its requester"},
	} {
		for _, target := range []string{"message", "status"} {
			t.Run(name+"/"+target, func(t *testing.T) {
				scenario(t, func(r *rig) {
					r.link("ann", r.ann)
					r.link("bob", r.bob)
					c.prepare(r)
					id := r.write("ann", "@helper deploy")
					thread := " <" + id + ">"
					if r.statuses(); target == "status" {
						id = r.postID("**Queued**")
					}
					r.event(c.account, reacted(id, "r1"))
					if c.refusal == "" {
						r.want(r.statuses(), "**Cancelled**")
						r.want(r.pushed())
						return
					}
					r.want(r.orderStates(), "queued")
					r.want(r.pushed(), c.refusal)
					r.want(r.saidInChannel("cancelled nothing"), thread)
				})
			})
		}
	}
}

func TestARefusedReactionInHistoryIsAnswered(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		order := r.write("ann", "@helper deploy")
		r.enable(false)
		r.event("gus", reacted(order, "r1"))
		r.enable(true)
		r.want(r.saidInChannel("cancelled nothing"), "they are a guest here")
		r.want(r.startRuns(), "deploy")
	})
}

func TestAReactionCountsOnce(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.deliver(chat.Batch{Events: []chat.Event{posted("m1", "@helper deploy"), reacted("m1", "r1"), replied("m1", "m2", "!again")}})
		r.event("ann", reacted("m1", "r1"))
		r.event("ann", reacted("m1", "")) // as Slack's history shows it
		r.want(r.orderStates(), "cancelled", "queued")
		r.event("ann", reacted("m1", "r2"))
		r.want(r.orderStates(), "cancelled", "cancelled")
		r.want(r.saidInChannel("🛑"))
		r.event("ann", replied("m1", "m3", "!again"))
		r.answerRuns()
		r.event("ann", reacted("m1", "r3"))
		r.want(r.saidInChannel("🛑"), "had already ended")
	})
}

func TestAReactionFindsAStatusWhoseResponseWasLost(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper deploy")
		r.fail(errLost)
		pass(2 * time.Second)
		r.stop()
		e := reacted(r.postID("**Queued**"), "r1")
		e.Key = r.outside.sent()[0].Key
		r.event("ann", e)
		r.start("first")
		r.want(r.startRuns())
		pass(5 * time.Second)
		r.want(r.statuses(), "**Cancelled**")
	})
}

func TestAReactionDoesNotWaitForADownload(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		deploy := r.write("ann", "@helper deploy")
		r.want(r.startRuns(), "deploy")
		r.deliver(chat.Batch{Events: []chat.Event{withFile("slow", posted("m1", "the log")), reacted(deploy, "r1")}})
		r.want(r.orderStates(), "running stopped")
		pass(time.Minute)
		r.want(r.pushed(), "was asked to stop")
	})
}

func TestAReactionToAnythingElse(t *testing.T) {
	scenario(t, func(r *rig) {
		r.withoutRunner()
		r.event("ann", reacted(r.write("ann", "the build is red"), "r1"))
		r.event("ann", reacted("unknown", "r2"))
		r.want(r.inChannel())
		r.event("ann", reacted(r.write("ann", "@helper deploy"), "r3"))
		r.want(r.inChannel(), "Reply `!stop` instead")
	})
}

// The download keeps the batch open while the runner polls.
func TestAnOrderWaitsForItsCorrectionInTheSameBatch(t *testing.T) {
	for want, correction := range map[string]chat.Event{"cancelled": reacted("m1", "r1"), "queued paused": replied("m1", "m3", "espera")} {
		t.Run(want, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.setMode(room.ModeScript)
				r.link("ann", r.ann)
				r.deliver(chat.Batch{Events: []chat.Event{posted("m1", "@helper deploy"), withFile("slow", posted("m2", "the log")), correction}})
				r.want(r.startRuns())
				pass(time.Minute)
				r.want(r.orderStates(), want)
				r.say(r.bob, "@helper from the console")
				r.want(r.answerRuns(), "from the console")
				r.write("ann", "!go")
				r.want(r.column(`SELECT name FROM bridges WHERE is_behind`))
			})
		})
	}
}

func TestAnMCPHostDoesNotHearOfAnOrderThatItsBatchCancels(t *testing.T) {
	scenario(t, func(r *rig) {
		r.setMode(room.ModeMCP)
		r.link("ann", r.ann)
		host := r.newClient()
		r.fail(errDown) // the download is repeated after a pause
		r.deliver(chat.Batch{Events: []chat.Event{posted("m1", "@helper deploy"), withFile("log", posted("m2", "the log")), reacted("m1", "r1")}})
		r.want(r.orderStates(), "queued")
		r.want(host.mentions())
		pass(5 * time.Second)
		r.want(r.orderStates(), "cancelled stopped")
		r.want(host.mentions())
	})
}

func TestHistoryTakesOrdersBackAndStartsNone(t *testing.T) {
	type events = []chat.Event
	for name, c := range map[string]struct {
		before, history events
		want            string
	}{
		"reaction":           {nil, events{reacted("m1", "r1")}, "cancelled stopped"},
		"stop":               {nil, events{replied("m1", "m2", "!stop")}, "cancelled stopped"},
		"deletion":           {nil, events{changed(chat.Deleted, "m1", "")}, "cancelled deleted"},
		"edit":               {nil, events{changed(chat.Edited, "m1", "never mind")}, "cancelled edited"},
		"reply":              {nil, events{replied("m1", "m2", "warte")}, "queued paused"},
		"go":                 {events{replied("m1", "m2", "warte")}, events{replied("m1", "m3", "!go")}, "queued paused"},
		"again":              {events{reacted("m1", "r1")}, events{replied("m1", "m3", "!again")}, "cancelled stopped"},
		"order":              {events{reacted("m1", "r1")}, events{posted("m3", "@helper deploy 2")}, "cancelled stopped"},
		"edit into an order": {events{changed(chat.Edited, "m1", "no")}, events{changed(chat.Edited, "m1", "@helper deploy 2")}, "cancelled edited"},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.setMode(room.ModeScript)
				r.link("ann", r.ann)
				r.event("ann", posted("m1", "@helper deploy"))
				r.deliver(chat.Batch{Events: c.before})
				r.enable(false)
				r.deliver(chat.Batch{Events: c.history})
				r.enable(true)
				r.want(r.startRuns())
				r.want(r.orderStates(), c.want)
			})
		})
	}
}
