package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

func TestAnOrderThatIsRepeatedInABacklogRunsOnce(t *testing.T) {
	type events = []chat.Event
	const text = "@helper send newsletter"
	first, again := aged(time.Minute, posted("m1", text)), aged(time.Second, posted("m3", text))
	for name, c := range map[string]struct {
		backlog       events
		runs, notices int
	}{
		"repeated":            {events{first, posted("m2", "hello?"), again}, 1, 1},
		"in its thread":       {events{first, aged(time.Second, replied("m1", "m3", text))}, 1, 1},
		"the first is old":    {events{aged(24*time.Hour+time.Minute, first), aged(time.Hour, again)}, 1, 1},
		"stopped at the copy": {events{first, again, replied("m3", "m4", "no, don't")}, 0, 1},
		"after a stop":        {events{first, aged(time.Minute, replied("m1", "m2", "!stop")), again}, 1, 0},
		"by another":          {events{first, from("bob", again)}, 2, 0},
		"in other words":      {events{first, aged(time.Second, posted("m3", text+" 2"))}, 2, 0},
		"in another thread":   {events{first, posted("m2", "hello?"), aged(time.Second, replied("m2", "m3", text))}, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.link("ann", r.ann)
				r.link("bob", r.bob)
				r.deliver(chat.Batch{Events: c.backlog})
				runs, notices := r.startRuns(), r.column(`SELECT body FROM room_items WHERE body LIKE '%repeats%'`)
				if len(runs) != c.runs || len(notices) != c.notices {
					t.Errorf("ran %q; the channel has %q", runs, r.inChannel())
				}
			})
		})
	}
}

func TestAnOrderCanBeRepeatedOnPurpose(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper ping")
		pass(time.Second)
		r.write("ann", "@helper ping")
		r.want(r.answerRuns(), "ping", "ping")
		pass(time.Hour)
		r.event("ann", aged(time.Minute, posted("m1", "@helper ping")))
		r.want(r.answerRuns(), "ping")
		r.event("ann", aged(30*time.Second, posted("m2", "@helper ping"))) // written before that answer
		r.want(r.answerRuns())
	})
}

func TestAnObjectionInReplyToAColleaguesOrderIsAnswered(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.link("bob", r.bob)
		remark, objection := from("bob", replied("m1", "m2", "which ones?")), from("bob", replied("m1", "m3", "no, dont! I am reading them"))
		remark.RepliesTo, objection.RepliesTo = "m1", "m1"
		r.deliver(chat.Batch{Events: []chat.Event{aged(time.Minute, posted("m1", "@helper rotate logs")), remark, objection}})
		r.want(r.pushed(), "helper did not get this reply, and **is still running or queued** for Ann Lee. To stop it, reply `!stop`.")
		r.want(r.answerRuns(), "rotate logs")
		objection.MessageID = "m4"
		r.event("bob", objection)
		r.want(r.inChannel(), "did not get this reply", "done", "does not get the replies of `Bob`")
	})
}
