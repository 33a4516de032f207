package timeline_test

import (
	"slices"
	"testing"

	"signalbox/appliance/room"
	"signalbox/store"
)

func TestAnObjectionWithdrawsAClientsOrder(t *testing.T) {
	const order = "@peer work"
	for text, left := range map[string][]string{
		"never mind":                    nil,
		"@peer never mind":              nil,
		"❌":                             nil,
		"no, use the other table":       nil,
		"@peer no, use the other table": {order, "@peer no, use the other table"},
		"no rush":                       {order},
		"@Ben never mind":               {order},
	} {
		t.Run(text, func(t *testing.T) {
			r := newRunRig(t)
			reply := r.replyTo(r.say(r.in, r.ann, order), r.ann, text)
			if got := r.addressing(r.peer); !slices.Equal(got, left) {
				t.Fatalf("got %q, want %q", got, left)
			}
			if left == nil {
				r.answered(reply, "peer did not start on Ann's order, because they objected.")
			} else {
				r.answered(reply)
			}
		})
	}
}

func TestAnObjectionCoversOnlyItsSendersOrdersToAClient(t *testing.T) {
	r := newRunRig(t)
	r.poll(room.RunPoll{})
	bens := r.say(r.in, r.ben, "@peer by Ben")
	r.say(r.in, r.ann, "@peer one")
	r.say(r.in, r.ann, "@peer two")
	r.answered(r.replyTo(bens, r.ann, "never mind"))
	r.answered(r.replyTo(r.say(r.in, r.ann, "@bot work"), r.ann, "never mind"), "bot did not start")
	r.answered(r.say(r.in, r.ann, "never mind"), "peer did not start on Ann's 2 orders")
	if got := r.addressing(r.peer); !slices.Equal(got, []string{"@peer by Ben"}) {
		t.Fatalf("got %q", got)
	}
}

func TestAClientThatHasTheOrderGetsTheObjection(t *testing.T) {
	r := newRunRig(t)
	order := r.say(r.in, r.ann, "@peer work")
	r.presence.delivered = map[int64]bool{1: true}
	r.answered(r.say(r.in, r.ann, "no"))
	r.answered(r.replyTo(order, r.ann, "never mind"), "peer has already received the message")
	r.answered(r.replyTo(order, r.ann, "@peer never mind"))
	if got := r.addressing(r.peer); !slices.Equal(got, []string{"@peer work", "@peer never mind"}) {
		t.Fatalf("got %q", got)
	}
}

func TestAnEditIntoAnObjectionWithdrawsAClientsOrder(t *testing.T) {
	r := newRunRig(t)
	order := r.say(r.in, r.ann, "@peer one")
	typo := r.replyTo(order, r.ann, "nevr mind")
	r.replyTo(order, r.ann, "@peer two")
	r.update(func(tx *store.Tx) error {
		_, err := r.log.Edit(tx, typo.Item, "never mind")
		return err
	})
	if got := r.addressing(r.peer); !slices.Equal(got, []string{"@peer two"}) {
		t.Fatalf("got %q", got)
	}
}

func TestAnObjectionToOneAgentKeepsAnOrderToAnother(t *testing.T) {
	r := newRunRig(t)
	r.poll(room.RunPoll{})
	order := r.say(r.in, r.ann, "@peer work")
	r.say(r.in, r.ann, "@bot deploy")
	r.answered(r.replyTo(order, r.ann, "never mind"), "peer did not start")
	r.next("@bot deploy")
}
