package bridge_test

import (
	"slices"
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/identity"
)

func TestGuestIsAdvisedInEachThreadWithinALimit(t *testing.T) {
	scenario(t, func(r *rig) {
		again := chat.Event{ThreadID: r.write("U1", "@helper one"), Text: "@helper two"}
		r.event("U1", again)
		r.want(r.inChannel(), "guest")
		for range 12 {
			r.write("U1", "@helper hello")
		}
		pass(61 * time.Minute)
		r.event("U1", again)
		r.want(r.inChannel(), append(slices.Repeat([]string{"guest"}, 10), again.ThreadID)...)
	})
}

func TestOfflineAgentIsReportedInTheThread(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		r.write("U1", "@helper one")
		r.offline.Store(true)
		r.write("U1", "for nobody")
		root := r.write("U1", "@helper two")
		r.event("U1", chat.Event{ThreadID: root, Text: "three"})
		r.event("U1", chat.Event{ThreadID: root, Text: "!stop"})
		r.want(r.inChannel(), "Offline right now: `@helper`. Your message is queued. <"+root, "2 queued messages were dropped")
	})
}

func TestMentionOfTheBridgeNamesTheAgents(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		second := identity.NewAgent{Name: "second", Profile: room.Profile{ConnectionModel: room.AlwaysOn, Commands: identity.NoCommands()}}
		must(r.people.Register(ctx, identity.RegistrantOf(must(r.people.Operator(ctx))), second))
		ok(r.rooms.InviteAgent(ctx, r.admin, r.room.ID, "second"))
		for _, text := range []string{"@box why?", "@box @helper why?"} {
			r.event("U1", chat.Event{Text: text, Mentions: []chat.Mention{{Text: "@box", UserID: "bot"}}})
		}
		r.want(r.inChannel(), "`@helper`, `@second`")
	})
}
