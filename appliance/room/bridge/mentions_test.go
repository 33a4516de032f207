package bridge_test

import (
	"slices"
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

func TestAStopTypedWhileTheBridgeWasDisabledWithdrawsMentions(t *testing.T) {
	for name, c := range map[string]struct {
		account, text string
		inThread      bool
		left          []string
	}{
		"in the thread":     {"ann", "!stop", true, []string{"count orders", "from the console"}},
		"outside a thread":  {"ann", "!stop", false, []string{"from the console"}},
		"for another agent": {"ann", "!stop @other", true, []string{"drop table orders", "count orders", "from the console"}},
		"by a guest":        {"eve", "!stop", true, []string{"drop table orders", "count orders", "from the console"}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.withoutRunner()
				order := r.write("ann", "@helper drop table orders")
				r.write("ann", "@helper count orders")
				r.enable(false)
				stop := chat.Event{Text: c.text}
				if c.inThread {
					stop.ThreadID = order
				}
				r.event(c.account, stop)
				r.say(r.ann, "@helper from the console")
				r.enable(true)
				r.want(r.addressed(), c.left...)
				r.want(r.notices("withdrew"), slices.Repeat([]string{"Ann Lee withdrew 1 queued message"}, 3-len(c.left))...)
			})
		})
	}
}
