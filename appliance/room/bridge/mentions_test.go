package bridge_test

import (
	"testing"

	"signalbox/appliance/room/bridge/chat"
)

// withoutRunner makes helper an agent whose clients read its events, and links Ann's account.
func (r *rig) withoutRunner() {
	r.exec(`DELETE FROM room_runners`)
	r.link("ann", r.ann)
}

func TestABrokenPairEndsHeldRuns(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper drop table orders")
		r.say(r.bob, "@helper from the console")
		r.deliver(chat.Batch{Broken: "the account was kicked"})
		r.want(r.startRuns(), "from the console")
		r.want(r.notices("did not start"), "helper did not start on this message: the bridge stopped")
	})
}

func TestLosingTheChannelWithdrawsItsMentions(t *testing.T) {
	for name, lose := range map[string]func(*rig){
		"broken": func(r *rig) { r.deliver(chat.Batch{Broken: "the account was kicked"}) },
		"unpaired": func(r *rig) {
			r.enable(false)
			ok(r.Unpair(ctx, r.admin, r.id, r.room.ID))
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				r.write("ann", "@helper delivered")
				r.connections.Handled(r.helper.No, must(r.feed.Head(ctx, r.helper.No)))
				root := r.write("ann", "@helper drop table orders")
				r.event("ann", chat.Event{ThreadID: root, Text: "@helper and users"})
				r.say(r.bob, "@helper from the console")
				lose(r)
				r.want(r.addressed(), "delivered", "from the console")
				r.want(r.notices("did not get"), "helper did not get this message")
			})
		})
	}
}
