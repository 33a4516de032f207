package timeline_test

import "testing"

func TestASignThatForbidsTakesBackAnOrder(t *testing.T) {
	for _, text := range []string{"❌", "❌❌", "@bot ❌", "✋🏽", "⛔️", "🚫", ":x:", `:no\_entry\_sign:`, ":no_entry:", ":raised_hand::skin-tone-3:"} {
		t.Run(text, func(t *testing.T) {
			r := newScriptRig(t)
			run := r.ask(r.ann, "@bot deploy")
			r.answered(r.follow(run, r.ann, text), "is still running or queued")
			r.say(r.in, r.ann, "@bot restart")
			r.answered(r.say(r.in, r.ann, text), objected, "is still running or queued")
			r.next("")
		})
	}
}

func TestACrossBeforeOtherWordsTakesBackNothing(t *testing.T) {
	r := newScriptRig(t)
	r.say(r.in, r.ann, "@bot deploy")
	r.answered(r.say(r.in, r.ann, "❌ lint fails on my branch"))
	r.next("@bot deploy")
}

func TestAThumbDownToAnOpenOrderLearnsHowToStopIt(t *testing.T) {
	for _, text := range []string{"👎", "👎🏿", "@bot 👎", ":-1:", ":thumbsdown:"} {
		t.Run(text, func(t *testing.T) {
			r := newScriptRig(t)
			run := r.ask(r.ann, "@bot deploy")
			r.answered(r.follow(run, r.ann, "👍"))
			r.answered(r.follow(run, r.ann, text), "is still running or queued**. To stop it, reply `!stop`.")
			r.follow(run, r.ann, "!stop")
			r.answered(r.follow(run, r.ann, text))
			r.next("")
		})
	}
}
