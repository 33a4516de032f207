package timeline_test

import (
	"testing"

	"signalbox/appliance/room"
)

func TestStrikingOutAMentionWithdrawsTheOrder(t *testing.T) {
	for _, body := range []string{"~~@bot wipe staging~~ cancelled", "~~@bot~~ wipe", "~~@bot wipe `staging`~~", "~~first\n@bot wipe~~",
		`\~\~@bot wipe staging\~\~ cancelled`} {
		t.Run(body, func(t *testing.T) {
			r := newRunRig(t)
			run := r.answeredThread()
			direct := r.room(room.ChannelDirect, r.ann, r.bot)
			const order = "@bot wipe staging"
			for _, it := range []room.Item{r.say(r.in, r.ann, order).Item, r.follow(run, r.ann, order).Item, r.say(direct, r.ann, order).Item} {
				r.rewrite(&it, body)
			}
			r.say(r.in, r.ann, body)
			r.follow(run, r.ann, body)
			r.next("")
		})
	}
}

func TestAMentionBesideStrikeThroughCounts(t *testing.T) {
	r := newRunRig(t)
	for _, body := range []string{"~~a~~ @bot ~~b~~ c", "~~@bot wipe~~ @bot list", "in ~5 min @bot list ~/x", "a ~~ @bot ~~ b", "`~~`@bot`~~`"} {
		r.ask(r.ann, body)
	}
	r.follow(r.answeredThread(), r.ann, "restart ~~db~~ web")
	r.next("restart ~~db~~ web")
}

func TestStrikingOutWithdrawsAnOrderFromEveryKindOfAgent(t *testing.T) {
	for _, body := range []string{"~~@bot @peer wipe~~ cancelled", "~~@bot @peer~~ wipe", "@bot @peer ~~wipe~~"} {
		t.Run(body, func(t *testing.T) {
			r := newRunRig(t)
			r.next("")
			it := r.say(r.in, r.ann, "@bot @peer wipe").Item
			r.rewrite(&it, body)
			r.say(r.in, r.ann, body)
			r.addresses(r.peer, 0)
			r.next("")
			r.notices(1, "withdrawn before peer got it")

			it = r.say(r.in, r.ann, "@peer wipe").Item
			r.presence.delivered = map[int64]bool{int64(len(r.events(r.peer))): true}
			r.rewrite(&it, body)
			r.notices(1, "peer has already received the message, and may still act on it.")
		})
	}
}

func TestStrikingOutWithdrawsAnOrderWithoutAMention(t *testing.T) {
	r := newRunRig(t)
	run := r.answeredThread()
	followUp := r.follow(run, r.ann, "wipe staging").Item
	r.rewrite(&followUp, "~~wipe staging~~")
	r.next("")

	direct := r.say(r.room(room.ChannelDirect, r.ann, r.peer), r.ann, "wipe staging").Item
	r.rewrite(&direct, "~~wipe staging~~")
	r.addresses(r.peer, 0)
}
