package timeline_test

import (
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
)

const howToOrder = "put another word first, as in `@bot now stop nginx`"

// bridged posts a message of Ann's that was written in a channel some time ago.
func (r *runRig) bridged(age time.Duration, body string, stops ...*timeline.Stop) timeline.Posted {
	delay := timeline.Delay{WrittenAt: r.clock.Now().Add(-age), Stops: stops}
	return r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, Body: body, Relay: timeline.Relay{Delay: delay}})
}

func TestABareStopWithdrawsAllOfItsSendersWaitingOrders(t *testing.T) {
	for name, stop := range map[string]func(*runRig) timeline.Posted{
		"typed":             func(r *runRig) timeline.Posted { return r.say(r.in, r.ann, "!stop") },
		"with words":        func(r *runRig) timeline.Posted { return r.say(r.in, r.ann, "!stop both please") },
		"plain":             func(r *runRig) timeline.Posted { return r.say(r.in, r.ann, "stop") },
		"late":              func(r *runRig) timeline.Posted { return r.bridged(time.Minute, "!stop") },
		"in an idle thread": func(r *runRig) timeline.Posted { return r.replyTo(r.say(r.in, r.ben, "hello"), r.ann, "!stop") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRunRig(t)
			backup := r.ask(r.ben, "@bot backup")
			r.say(r.in, r.ann, "@bot one")
			r.say(r.in, r.ann, "@bot two")
			r.say(r.in, r.ben, "@bot three")
			r.answered(stop(r), "Ann withdrew 2 queued messages")
			r.notices(2, "Ann withdrew 1 queued message")
			r.next("@bot three")
			r.next("")
			if r.hasEnded(backup) {
				t.Fatal("Ben's run was stopped")
			}
		})
	}
}

func TestAHintSaysWhoseOrdersItWouldStopToo(t *testing.T) {
	r := newScriptRig(t)
	r.follow(r.ask(r.ann, "@bot one"), r.ben, "@bot backup")
	r.say(r.in, r.ann, "@bot two")
	r.answered(r.say(r.in, r.ann, "!stop"), "Ann withdrew 1", stopHint+" That would also stop the orders of Ben.")
}

func TestAStopThatAsksWhomSaysWhoseOrdersAreOpen(t *testing.T) {
	r := newScriptRig(t)
	r.ask(r.ben, "@bot backup")
	r.answered(r.say(r.in, r.ann, "!stop"), "-all-agents. That would also stop the orders of Ben.")
}

func TestAnObjectionReachesOrdersInOtherThreads(t *testing.T) {
	r := newScriptRig(t)
	hangs, lunch := r.say(r.in, r.ben, "web1 hangs"), r.say(r.in, r.ben, "lunch")
	r.replyTo(hangs, r.ann, "@bot reboot")
	r.answered(r.say(r.in, r.ann, "wait no"), objected)
	r.say(r.in, r.ann, "@bot reboot")
	r.answered(r.replyTo(lunch, r.ann, "wait, don't"), objected)
	r.next("")

	r.say(r.in, r.ann, "@bot backup")
	r.replyTo(hangs, r.ann, "@bot reboot")
	r.answered(r.replyTo(hangs, r.ann, "wait no"), objected)
	r.next("@bot backup")
}

func TestAClearRetractionCountsAtAnyLength(t *testing.T) {
	for _, text := range []string{"never mind, it came back by itself", "@bot I changed my mind", "@bot can you cancel that?",
		"could you please wait until the upload has finished", "no, don't reboot it, the upload is still going", "never mind, @ben did it"} {
		t.Run(text, func(t *testing.T) {
			r := newScriptRig(t)
			r.say(r.in, r.ann, "@bot reboot")
			r.answered(r.say(r.in, r.ann, text), objected)
			r.next("")
		})
	}
}

func TestACancellationDoesNotRunAfterItsOrderIsGone(t *testing.T) {
	const order, cancel = "@bot reboot", "@bot cancel the reboot"
	waiting := func(r *runRig) *room.Item {
		it := r.say(r.in, r.ann, order).Item
		r.clock.Advance(time.Hour)
		return &it
	}
	for name, takeBack := range map[string]func(*runRig){
		"objected": func(r *runRig) { waiting(r); r.say(r.in, r.ann, cancel) },
		"stopped":  func(r *runRig) { waiting(r); r.bridged(time.Second, "!stop") },
		"deleted":  func(r *runRig) { r.remove(*waiting(r)) },
		"edited":   func(r *runRig) { r.rewrite(waiting(r), "nothing") },
		"stopped on its way": func(r *runRig) {
			r.bridged(time.Hour, order, &timeline.Stop{Command: room.CommandInterrupt, By: r.ann})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptRig(t)
			takeBack(r)
			r.clock.Advance(3 * time.Minute)
			r.answered(r.say(r.in, r.ann, cancel), howToOrder)
			r.next("")
			r.finishAsScript(r.ask(r.ben, "@bot stop nginx"))
			r.finishAsScript(r.ask(r.ann, "@bot now stop nginx"))
			r.clock.Advance(3 * time.Minute)
			r.ask(r.ann, "@bot stop nginx")
		})
	}
}

func TestACancellationThatWasWrittenDuringARunDoesNotRunAfterIt(t *testing.T) {
	r := newScriptRig(t)
	run := r.ask(r.ann, "@bot deploy")
	r.clock.Advance(10 * time.Second)
	r.finishAsScript(run)
	r.clock.Advance(time.Hour)
	r.answered(r.bridged(time.Hour+5*time.Second, "@bot stop the deploy"), howToOrder)
	r.next("")
	r.bridged(time.Second, "@bot stop nginx")
	r.next("@bot stop nginx")
}
