package timeline_test

import (
	"testing"

	"signalbox/appliance/room"
)

func (r *runRig) addresses(agent room.Actor, want int) {
	r.t.Helper()
	if got := r.addressing(agent); len(got) != want {
		r.t.Fatalf("%s is addressed by %q, want %d", agent.Name, got, want)
	}
}

func TestAnEditWithdrawsAQueuedRun(t *testing.T) {
	for _, body := range []string{"never mind", "@peer reboot", "type `@bot reboot`"} {
		t.Run(body, func(t *testing.T) {
			r := newRunRig(t)
			r.next("")
			it := r.say(r.in, r.ann, "@bot reboot").Item
			for range 2 {
				r.rewrite(&it, body)
				r.next("")
				r.addresses(r.bot, 0)
				r.rewrite(&it, "@bot restart")
			}
			r.next("@bot restart")
		})
	}
}

func TestAnEditWithdrawsAnUndeliveredMention(t *testing.T) {
	r := newRunRig(t)
	r.say(r.in, r.ann, "@peer other work")
	it := r.say(r.in, r.ann, "@peer reboot").Item
	for range 2 { // the second time, a notice is what addresses the agent
		r.rewrite(&it, "never mind")
		r.addresses(r.peer, 1)
		r.rewrite(&it, "@peer restart")
		r.addresses(r.peer, 2)
	}
	r.notices(2, "withdrawn before peer got it")
}

func TestAnEditSaysWhoHasTheMessageAlready(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	it := r.say(r.in, r.ann, "@bot @peer reboot").Item
	run := r.next(it.Body)
	r.presence.delivered = map[int64]bool{1: true}
	r.rewrite(&it, "never mind")
	r.notices(1, "may still act on it")
	r.notices(1, "bot is working on the text before the edit")
	r.post(r.replyOf(run))
	r.rewrite(&it, "@bot @peer reboot")
	r.next("")
	r.addresses(r.peer, 1)
}

func TestAnEditKeepsWhoNeedsNoMention(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	direct := r.say(r.room(room.ChannelDirect, r.ann, r.bot), r.ann, "@bot one").Item
	r.rewrite(&direct, "one")
	r.next("one")

	run := r.ask(r.ann, "@bot two")
	r.post(r.replyOf(run))
	reply := r.follow(run, r.ann, "@bot three").Item
	r.rewrite(&reply, "three")
	r.post(r.replyOf(r.next("three")))

	reply = r.follow(run, r.ann, "@bot four").Item
	r.rewrite(&reply, "@peer four")
	r.next("")

	// The reply's own run does not make the agent that of the thread.
	reply = r.replyTo(r.say(r.in, r.ann, "plain"), r.ann, "@bot five").Item
	r.rewrite(&reply, "never mind")
	r.next("")
}
