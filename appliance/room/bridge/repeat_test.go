package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

func TestAnOrderThatIsRepeatedInABacklogMustBeConfirmed(t *testing.T) {
	type events = []chat.Event
	const text = "@helper send newsletter"
	first, again := aged(time.Minute, posted("m1", text)), aged(time.Second, posted("m3", text))
	for name, c := range map[string]struct {
		backlog events
		want    []string
	}{
		"repeated":       {events{first, posted("m2", "hello?"), again}, []string{"done", "queued unconfirmed"}},
		"confirmed":      {events{first, again, replied("m3", "m4", "!go")}, []string{"done", "done"}},
		"after a stop":   {events{first, aged(time.Minute, replied("m1", "m2", "!stop")), again}, []string{"cancelled", "done"}},
		"by another":     {events{first, from("bob", again)}, []string{"done", "done"}},
		"in other words": {events{first, aged(time.Second, posted("m3", text+" 2"))}, []string{"done", "done"}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.link("ann", r.ann)
				r.link("bob", r.bob)
				r.deliver(chat.Batch{Events: c.backlog})
				r.answerRuns()
				r.want(r.orderStates(), c.want...)
			})
		})
	}
}

func TestARepeatIsJudgedByWhenItWasWritten(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper ping")
		r.want(r.answerRuns(), "ping")
		pass(time.Hour)
		r.event("ann", aged(time.Minute, posted("m1", "@helper ping")))
		r.want(r.answerRuns(), "ping")
		r.event("ann", aged(30*time.Second, posted("m2", "@helper ping"))) // written before that answer
		r.want(r.answerRuns())
		r.want(r.statuses(), "Reply `!go` to run this one too")
	})
}
