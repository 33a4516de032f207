package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

func TestALongRunShowsThatItIsAlive(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		order := r.write("ann", "@helper migrate")
		r.say(r.ann, "@helper asked in the console")
		r.want(r.startRuns(), "migrate", "in the console")
		pass(59 * time.Second)
		r.want(r.saidInChannel("has been working"))
		pass(20 * time.Second)
		r.want(r.saidInChannel("has been working"), "for 1 minute. To stop it, reply `!stop` in this thread. <"+order)
		r.stop()
		r.start("first")
		pass(time.Hour)
		r.want(r.saidInChannel("has been working"), "1 minute", "10 minutes", "60 minutes")
		r.event("ann", chat.Event{ThreadID: order, Text: "!stop"})
		pass(2 * time.Hour)
		r.want(r.saidInChannel("has been working")[3:])
		r.want(r.notices("has been working"))
	})
}
