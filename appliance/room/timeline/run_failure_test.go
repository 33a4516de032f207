package timeline_test

import (
	"testing"

	"signalbox/appliance/room"
)

const droppedAfterFailure = "because the run before"

func (r *runRig) fail(run *room.RunInput, reason room.RunFailure) {
	r.t.Helper()
	if err := r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: run.ID, Reason: reason}); err != nil {
		r.t.Fatal(err)
	}
}

func TestAFailedRunDropsWhatIsQueuedBehindIt(t *testing.T) {
	for name, end := range map[string]func(*runRig, *room.RunInput){
		"failed":    func(r *runRig, run *room.RunInput) { r.fail(run, room.RunFailed) },
		"timed out": func(r *runRig, run *room.RunInput) { r.fail(run, room.RunTimedOut) },
		"killed":    func(r *runRig, _ *room.RunInput) { r.poll(room.RunPoll{Starting: true}) },
		"lost": func(r *runRig, _ *room.RunInput) {
			for range 5 {
				if _, err := r.log.SweepRuns(ctx); err != nil {
					r.t.Fatal(err)
				}
			}
			r.poll(room.RunPoll{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot migrate db")
			r.follow(run, r.ann, "then switch traffic")
			r.follow(run, r.ben, "@bot and clean up")
			r.say(r.in, r.ann, "@bot other work")
			end(r, run)
			r.next("@bot other work")
			r.next("")
			r.notices(1, "2 queued messages, "+droppedAfterFailure)
			r.follow(run, r.ann, "@bot try again")
			r.next("@bot try again")
		})
	}
}

func TestARunThatFinishedWithoutAReplyKeepsTheQueue(t *testing.T) {
	r := newRunRig(t)
	for _, reason := range []room.RunFailure{room.RunNoOutput, room.RunRefused} {
		run := r.ask(r.ann, "@bot migrate db")
		r.follow(run, r.ann, "then switch traffic")
		r.fail(run, reason)
		r.next("then switch traffic")
	}
	r.notices(0, droppedAfterFailure)
}

func TestAFailedRunDropsTheQueueOfADirectChat(t *testing.T) {
	r := newRunRig(t)
	r.in = r.room(room.ChannelDirect, r.ann, r.bot)
	run := r.ask(r.ann, "migrate db")
	r.say(r.in, r.ann, "then switch traffic")
	r.fail(run, room.RunFailed)
	r.next("")
	r.notices(1, droppedAfterFailure)
}
