package timeline_test

import (
	"testing"

	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
)

func TestStopTakesANameWithoutAt(t *testing.T) {
	for _, stop := range []string{"!stop bot", "!stop Bot.", "!interrupt bot, please", "!stop **bot**", "!stop `bot`", "!stop @bot."} {
		t.Run(stop, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot deploy it")
			r.answered(r.say(r.in, r.ben, stop), "bot was asked to stop by Ben")
			if !r.hasEnded(run) {
				t.Fatal("the run goes on")
			}
		})
	}
}

func TestCommandWithANameWithoutAtSparesTheThreadsAgent(t *testing.T) {
	r := newRunRig(t)
	run := r.ask(r.ann, "@bot deploy it")
	for _, command := range []string{"!stop peer", "!reset peer", "!compact peer"} {
		r.answered(r.follow(run, r.ann, command), "peer does not support")
		if r.hasEnded(run) {
			t.Fatalf("%s stopped bot", command)
		}
	}
	r.answered(r.follow(run, r.ann, "!stop now, peer will do it"), "bot was asked to stop")
}

func TestDelayedStopWithANameWithoutAtCoversOnlyThatAgent(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	stop := timeline.ParseStop("!stop peer")
	stop.By = r.ann
	delay := timeline.Delay{WrittenAt: begin, Stops: []*timeline.Stop{stop}}
	p := r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, Body: "@bot @peer deploy", Relay: timeline.Relay{Delay: delay}})
	r.answered(p, "peer was stopped by Ann")
	r.next("@bot @peer deploy")
}

func TestCommandSaysThatItSkipsFurtherNames(t *testing.T) {
	for _, stop := range []string{"!stop @peer @bot", "!stop peer bot", "!stop peer, bot", "!stop peer and bot."} {
		t.Run(stop, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot deploy it")
			r.answered(r.follow(run, r.ann, stop), "peer does not support", "A command applies only to its first name. For bot, type `!interrupt @bot`.")
			r.answered(r.say(r.room(room.ChannelPublic, r.ann, r.peer), r.ann, stop), "peer does not support")
		})
	}
}

func TestFullStopStaysPartOfAnAgentsName(t *testing.T) {
	r := newRunRig(t)
	r.add(r.in, r.agent("bot.", r.ann))
	r.answered(r.say(r.in, r.ann, "!stop @bot."), "bot. does not support")
}
