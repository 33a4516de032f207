package bridge_test

import (
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/directory"
)

func TestARemovalInTheChannelSaysWhoStillReadsTheRoom(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.bob)
		r.write("U2", "a guest")
		for _, account := range []string{"U1", "U2", "U3", "bot"} {
			r.event(account, chat.Event{Kind: chat.Removed, MessageID: "ban " + account})
		}
		r.want(r.inRoom(), "a guest", "Bob is no longer in #ops on Chat, but can still read this room")
		r.want(r.inChannel(), "--person "+r.bob.ID.String())
	})
}

func TestTheChannelsOfADisabledUserAreNamed(t *testing.T) {
	scenario(t, func(r *rig) {
		bob := room.Person{No: r.bob.No, Name: "Bob"}
		must(r.Pair(ctx, r.admin, r.id, r.newRoom(directory.NewRoom{Name: "private"}).ID, "#private"))
		r.want(must(r.ChannelWarnings(ctx, r.admin, bob)), "If Bob is in #ops on Chat, they can still read the room ops there. Remove them")
		r.link("U1", r.bob)
		r.want(must(r.ChannelWarnings(ctx, r.admin, bob)), "Remove U1", "#private")
		r.want(must(r.ChannelWarnings(ctx, r.bob, bob)), "Remove them", "Ask an admin of rooms")
	})
}

func TestTheChannelHearsWhenTheBridgeStops(t *testing.T) {
	for _, c := range []struct {
		name, want string
		stop       func(*rig)
	}{
		{"unpaired", "no longer paired", func(r *rig) { ok(r.Unpair(ctx, r.admin, r.id, r.room.ID)) }},
		{"bridge deleted", "no longer paired", func(r *rig) { ok(r.Delete(ctx, r.admin, r.id)) }},
		{"room deleted", "no longer paired", func(r *rig) { ok(r.rooms.Delete(ctx, r.ann, r.room.ID)) }},
		{"disabled", "is paused", func(r *rig) { must(r.Update(ctx, r.admin, r.id, bridge.Change{Enabled: new(false)})) }},
		{"broken", "has stopped", func(r *rig) { r.deliver(chat.Batch{Broken: "the room is encrypted"}) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				must(r.Update(ctx, r.admin, r.id, bridge.Change{Name: new("renamed"), Enabled: new(true)}))
				r.want(r.inChannel())
				r.fail(&chat.RateLimitError{RetryAfter: time.Second})
				c.stop(r)
				pass(time.Minute)
				r.want(r.inChannel(), c.want)
			})
		})
	}
}
