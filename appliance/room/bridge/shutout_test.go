package bridge_test

import (
	"testing"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
)

func TestQueuedOrdersEndWithTheirSendersAccess(t *testing.T) {
	remove := func(account string) func(*rig) {
		return func(r *rig) { r.event(account, chat.Event{Kind: chat.Removed, MessageID: "ban"}) }
	}
	revoke := func(r *rig) { ok(r.AllowGuests(ctx, r.admin, r.id, r.helper.ID, false)) }
	for name, c := range map[string]struct {
		shutOut func(*rig)
		want    []string
		notices []string
	}{
		"revoked":       {revoke, []string{"bob's", "console"}, []string{"was revoked", "was revoked"}},
		"guest removed": {remove("gus"), []string{"eve's", "bob's", "console"}, []string{"removed from"}},
		"user removed":  {remove("bob"), []string{"gus's", "eve's", "console"}, []string{"removed from"}},
	} {
		for _, client := range []string{"runner", "stream"} {
			t.Run(name+"/"+client, func(t *testing.T) {
				scenario(t, func(r *rig) {
					got := r.startRuns
					if client == "stream" {
						r.setMode(room.ModeClient)
						got = r.addressed
					}
					r.link("bob", r.bob)
					ok(r.AllowGuests(ctx, r.admin, r.id, r.helper.ID, true))
					for _, account := range []string{"gus", "eve", "bob"} {
						r.write(account, "@helper "+account+"'s order")
					}
					r.say(r.bob, "@helper from the console")
					c.shutOut(r)
					r.want(r.column(`SELECT body FROM room_items WHERE body LIKE 'helper did not%'`), c.notices...)
					r.want(got(), c.want...)
				})
			})
		}
	}
}

func TestAGuestsOrderDoesNotOutlastTheAgentsOwner(t *testing.T) {
	scenario(t, func(r *rig) {
		ok(r.AllowGuests(ctx, r.admin, r.id, r.helper.ID, true))
		r.write("gus", "@helper deploy")
		r.exec(`UPDATE room_agents SET owner_no = ?`, r.bob.No)
		r.want(r.startRuns())
		r.want(r.inChannel(), "was revoked")
	})
}
