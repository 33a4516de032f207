package timeline_test

import (
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
)

// peerAnswers has the runner of peer take its next run and answer it.
func (r *runRig) peerAnswers(body string) timeline.Posted {
	r.t.Helper()
	out, err := r.log.PollRuns(ctx, r.peer, room.RunPoll{TokenHash: secret.RoomKeyHash(uuid.NewString()), MaxTurns: 2, MaxAgeSeconds: 3600,
		Conversation: true})
	if err != nil || out.Run == nil {
		r.t.Fatalf("peer has no run: %v", err)
	}
	d := r.replyOf(out.Run)
	d.Actor = r.peer
	d.Body = body
	return r.post(d)
}

func TestAnAnswerThatRepeatsItsOrderStartsNoSecondRun(t *testing.T) {
	r := newRunRig(t)
	const order = "@peer v5, then @bot v5"
	r.post(r.replyOf(r.ask(r.ann, order)))
	r.answered(r.peerAnswers("Done: "+order), "bot already got")
	r.next("")

	r.say(r.in, r.ann, "@peer v6")
	r.answered(r.peerAnswers("@bot ship v6"))
	r.next("@bot ship v6")
}

func TestOnlyAUserWhoTakesPartResetsTheTurns(t *testing.T) {
	r := newRunRig(t)
	thread := r.answeredThread()
	useUpTurns := func() {
		t.Helper()
		for range 2 {
			r.follow(thread, r.peer, "@bot ping")
			r.post(r.replyOf(r.next("@bot ping")))
			r.say(r.in, r.ben, "lunch?")
		}
		r.follow(thread, r.peer, "@bot ping")
		r.next("")
	}
	useUpTurns()
	r.follow(thread, r.ann, "@peer look")
	useUpTurns()
	r.answeredThread()
	useUpTurns()
	r.notices(3, "bot has reached its limit of turns")
}

func TestHandOffsForOtherOrdersUseUpNoTurns(t *testing.T) {
	r := newRunRig(t)
	var threads []*room.RunInput
	for range 4 {
		threads = append(threads, &room.RunInput{ThreadID: r.say(r.in, r.ann, "@peer build").Item.ID})
	}
	for _, thread := range threads {
		r.follow(thread, r.peer, "@bot ship")
		r.post(r.replyOf(r.next("@bot ship")))
	}
}
