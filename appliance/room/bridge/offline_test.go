package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
)

func TestAMentionLearnsThatItsClientHasGoneOffline(t *testing.T) {
	const hint = "helper is offline right now. Your message is queued. <"
	scenario(t, func(r *rig) {
		r.withoutRunner()
		r.remove("ann", r.write("ann", "@helper by mistake"))
		r.say(r.ann, "@helper asked in the console")
		early := r.write("ann", "@helper deploy")
		r.event("ann", chat.Event{ThreadID: early, Text: "@helper then restart"})
		pass(time.Minute)
		r.want(r.saidInChannel("offline"))
		r.offline.Store(true)
		pass(15 * time.Second)
		r.want(r.saidInChannel("offline"), hint+early)
		late := r.write("ann", "@helper status")
		r.want(r.saidInChannel("offline"), hint+early, hint+late)
		r.stop()
		r.start("first")
		pass(3 * time.Hour)
		r.want(r.saidInChannel("offline"), hint+early, hint+late)
	})
}

func TestADeliveredMentionIsNotCalledQueued(t *testing.T) {
	scenario(t, func(r *rig) {
		r.setMode(room.ModeClient)
		r.link("ann", r.ann)
		r.write("ann", "@helper deploy")
		r.connections.Handled(r.helper.No, must(r.feed.Head(ctx, r.helper.No)))
		r.offline.Store(true)
		pass(time.Minute)
		r.want(r.saidInChannel("offline"))
	})
}
