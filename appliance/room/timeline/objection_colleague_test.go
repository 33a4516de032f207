package timeline_test

import (
	"testing"

	"signalbox/appliance/room/timeline"
)

// answerInChannel posts Ann's reply from a bridged channel to one message of a colleague.
func (r *runRig) answerInChannel(to timeline.Posted, body string) timeline.Posted {
	relay := timeline.Relay{ToColleague: true, ToItemNo: to.Item.No, Delay: timeline.Delay{WrittenAt: r.clock.Now()}}
	return r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, ThreadID: to.Item.ID.String(), Body: body, Relay: relay})
}

func TestSayingNoToAColleagueKeepsOnesOwnOrder(t *testing.T) {
	for _, text := range []string{"no thanks", "not today", "no", "nope, just had one"} {
		t.Run(text, func(t *testing.T) {
			r := newScriptRig(t)
			r.say(r.in, r.ann, "@bot hotfix")
			coffee := r.say(r.in, r.ben, "coffee?")
			r.answered(r.replyTo(coffee, r.ann, text))
			r.answered(r.answerInChannel(coffee, text))
			r.answered(r.answerInChannel(coffee, "don't wait for me"))
			r.answered(r.say(r.in, r.ann, "no thanks"))
			r.next("@bot hotfix")
		})
	}
}

func TestAnObjectionToAColleaguesOrderKeepsOnesOwn(t *testing.T) {
	for _, text := range []string{"no, not that one Ben", "don't deploy that, prod is frozen", "@bot wait", "@bot cancel that deploy"} {
		for _, place := range []string{"console", "channel"} {
			t.Run(text+"/"+place, func(t *testing.T) {
				r := newScriptRig(t)
				bens := r.say(r.in, r.ben, "@bot deploy")
				r.say(r.in, r.ann, "@bot hotfix")
				if place == "console" {
					r.answered(r.replyTo(bens, r.ann, text), "for Ben. "+stopHint)
				} else {
					r.answered(r.answerInChannel(bens, text), "for Ben. "+stopHint)
				}
				r.answered(r.replyTo(bens, r.ann, "!stop"), "was stopped")
				r.next("@bot hotfix")
				r.next("")
			})
		}
	}
}
