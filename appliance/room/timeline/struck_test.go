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
			r.notices(3, "withdrawn before bot got it")
		})
	}
}

func TestAMentionBesideStrikeThroughCounts(t *testing.T) {
	r := newRunRig(t)
	for _, body := range []string{"~~a~~ @bot ~~b~~", "~~@bot wipe~~ @bot list", "in ~5 min @bot list ~/x", "a ~~ @bot ~~ b", "`~~`@bot`~~`"} {
		r.ask(r.ann, body)
	}
	r.follow(r.answeredThread(), r.ann, "restart ~~db~~ web")
	r.next("restart ~~db~~ web")
}
