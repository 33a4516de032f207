package timeline_test

import "testing"

func TestAnObjectionCountsForAProgramThatTakesFollowUps(t *testing.T) {
	for _, text := range []string{"wait no, wrong one", "wait", "never mind"} {
		t.Run(text, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot drop the staging db")
			r.answered(r.follow(run, r.ann, text), stopHint)
			r.post(r.replyOf(run))
			r.next("")
		})
	}
}

func TestAnObjectionOutsideTheThreadWithdrawsAnOrderToAnyRunner(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	r.say(r.in, r.ann, "@bot rotate keys")
	r.answered(r.say(r.in, r.ann, "sorry, ignore that, wrong room"), objected)
	r.next("")
}

func TestACorrectionWaitsForTheRunAndSaysSo(t *testing.T) {
	r := newRunRig(t)
	const correction = "no, use the second table"
	run := r.ask(r.ann, "@bot write the report")
	r.answered(r.follow(run, r.ann, correction), stopHint)
	r.post(r.replyOf(run))
	r.post(r.replyOf(r.next(correction)))
	r.answered(r.follow(run, r.ann, "no, the other"))
	r.next("no, the other")
}
