package timeline_test

import (
	"testing"
	"time"

	"signalbox/appliance/room"
)

const (
	stopHint    = "To stop it, reply `!stop`."
	askedToStop = "bot was asked to stop"
)

func newScriptRig(t *testing.T) *runRig {
	r := newRunRig(t)
	r.poll(room.RunPoll{Starting: true, NeedsMention: true})
	return r
}

func TestAStopHintWorksWhereItIsPrinted(t *testing.T) {
	for _, text := range []string{"@bot wait, wrong branch", "@bot stop the deploy", "wait no", "never mind", "🛑", "thanks @bot, but"} {
		for _, stop := range []string{"!stop", "!stop @bot", "stop"} {
			t.Run(text+"/"+stop, func(t *testing.T) {
				r := newScriptRig(t)
				other := r.ask(r.ben, "@bot backup")
				run := r.ask(r.ann, "@bot deploy")
				objection := r.say(r.in, r.ann, text)
				r.answered(objection, stopHint)
				r.follow(run, r.ann, "@bot and restart")
				r.answered(r.replyTo(objection, r.ann, stop), askedToStop)
				if !r.hasEnded(run) || r.hasEnded(other) {
					t.Fatal("the stop did not end just Ann's run")
				}
				r.notices(2, askedToStop)
				r.next("")

				r.follow(run, r.ann, "@bot deploy again")
				again := r.next("@bot deploy again")
				r.answered(r.replyTo(objection, r.ann, "!stop"), stopHint)
				if r.hasEnded(again) {
					t.Fatal("an old hint stopped a new run")
				}
			})
		}
	}
}

func TestAColleaguesStopHintWorksWhereItIsPrinted(t *testing.T) {
	for _, text := range []string{"stop", "@bot wait"} {
		t.Run(text, func(t *testing.T) {
			r := newScriptRig(t)
			r.ask(r.ann, "@bot deploy")
			objection := r.say(r.in, r.ben, text)
			r.answered(objection, "for Ann. "+stopHint)
			r.answered(r.replyTo(objection, r.ben, "!stop"), askedToStop)
		})
	}
}

func TestAStopThatAsksTakesTheAnswerInItsThread(t *testing.T) {
	r := newScriptRig(t)
	first, second, other := r.ask(r.ann, "@bot one"), r.ask(r.ann, "@bot two"), r.ask(r.ben, "@bot three")
	stop := r.say(r.in, r.ann, "!stop")
	r.answered(stop, stopHint)
	r.answered(r.replyTo(stop, r.ann, "!interrupt @bot"), askedToStop)
	if !r.hasEnded(first) || !r.hasEnded(second) || r.hasEnded(other) {
		t.Fatal("the stop did not end just Ann's runs")
	}
}

func TestWhatBeginsLikeAStopRunsOnlyWhileItsSenderHasNoOrder(t *testing.T) {
	for _, text := range []string{"@bot stop the deploy", "@bot abort deploy", "@bot cancel order 17", "@bot ignore that", "@bot: sorry, stop nginx"} {
		t.Run(text, func(t *testing.T) {
			r := newScriptRig(t)
			old := r.ask(r.ann, text)
			r.finishAsScript(old)

			run := r.ask(r.ann, "@bot deploy")
			r.answered(r.follow(run, r.ann, text), stopHint+" This message did not run. If it is a new order")
			r.answered(r.follow(old, r.ann, text), stopHint)
			r.finishAsScript(r.ask(r.ben, text))
			r.finishAsScript(run)
			r.next("")

			r.answered(r.replyTo(r.say(r.in, r.ann, "@bot deploy"), r.ann, text), objected+" This message did not run.")
			r.next("")
			r.clock.Advance(6 * time.Minute)
			r.ask(r.ann, text)
		})
	}
}

func TestAShortObjectionNeedsNoThread(t *testing.T) {
	for _, text := range []string{"wait, don't", "never mind", "oops, wrong branch", "actually no", "nvm", "cancel the deploy", "🛑", ":octagonal_sign:"} {
		t.Run(text, func(t *testing.T) {
			r := newScriptRig(t)
			r.say(r.in, r.ann, "@bot deploy")
			r.say(r.in, r.ben, "@bot backup")
			r.answered(r.say(r.in, r.ann, text), objected)
			r.notices(2, objected) // the order's thread has one too
			r.next("@bot backup")
			r.next("")
			r.answered(r.say(r.in, r.ann, text))
		})
	}
}

func TestAnObjectionSaysWhatItDidToEachOrder(t *testing.T) {
	r := newScriptRig(t)
	r.ask(r.ann, "@bot one")
	r.say(r.in, r.ann, "@bot two")
	r.say(r.in, r.ann, "@bot three")
	r.answered(r.say(r.in, r.ann, "wait"), "did not start on Ann's 2 orders", stopHint)
	r.notices(2, objected)
	r.next("")
}

func TestChatterIsNoObjection(t *testing.T) {
	r := newScriptRig(t)
	r.say(r.in, r.ann, "@bot deploy")
	r.answered(r.say(r.in, r.ben, "wait, don't"))
	for _, text := range []string{"wait until you see the new dashboard, it is great", "no problem", "not sure",
		"no meeting today, the room is taken by sales", "Ben, wait", "wait @ben",
		"@peer don't", "👍", "oops", "`stop`", "> wait"} {
		r.answered(r.say(r.in, r.ann, text))
	}
	r.next("@bot deploy")
}

func TestAnAnswerToAQuestionIsNoObjectionToAnotherOrder(t *testing.T) {
	r := newScriptRig(t)
	run := r.ask(r.ann, "@bot plan")
	d := r.replyOf(run)
	d.Body, d.NeedsMention = "Restart too?", true
	r.post(d)
	r.say(r.in, r.ann, "@bot backup")
	r.answered(r.follow(run, r.ann, "@bot no"))
	r.next("@bot backup")
	r.next("@bot no")
}

func TestEveryObjectionDuringARunGetsAReply(t *testing.T) {
	r := newScriptRig(t)
	run := r.ask(r.ann, "@bot deploy")
	for _, text := range []string{"wait", "🛑", "wait"} {
		r.answered(r.follow(run, r.ann, text), stopHint)
	}
	r.answered(r.follow(run, r.ann, "oops stop"), askedToStop)
	r.ask(r.ann, "@bot deploy")
	r.answered(r.say(r.in, r.ann, "oops stop"), askedToStop)
}

func TestALateObjectionDoesNotRunInPlaceOfItsOrder(t *testing.T) {
	r := newRunRig(t)
	r.replyTo(r.say(r.in, r.ann, "@bot wipe"), r.ann, "@bot abort the wipe")
	r.poll(room.RunPoll{Starting: true, NeedsMention: true})
	r.next("")
	r.notices(1, objected)
}

func TestEachUserLearnsThatAScriptNeedsAMention(t *testing.T) {
	r := newScriptRig(t)
	run := r.ask(r.ann, "@bot status")
	r.finishAsScript(run)
	r.answered(r.follow(run, r.ann, "looks healthy to me"), needsMention)
	r.answered(r.follow(run, r.ben, "restart db"), needsMention)
	r.answered(r.follow(run, r.ann, "why?"))
	r.clock.Advance(11 * time.Minute)
	r.answered(r.follow(run, r.ann, "restart web"), needsMention)
}

func TestAnObjectionDoesNotRunWhenAnEditAddsTheMention(t *testing.T) {
	r := newScriptRig(t)
	run := r.ask(r.ann, "@bot deploy")
	objection := r.follow(run, r.ann, "stop the deploy").Item
	r.rewrite(&objection, "@bot stop the deploy")
	r.finishAsScript(run)
	r.next("")
	r.notices(2, stopHint)
}
