package timeline_test

import (
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
)

const (
	contactLost = "Contact with the runner of bot was lost. The work may have finished or may still be running."
	contactBack = "The runner of bot is back."
	cannotReach = "its runner cannot be reached. The program may still be running"
	noResult    = "bot has no result for this message"
)

// loseContact lets the leases run out, and sweeps on for a while.
func (r *runRig) loseContact() {
	for range 6 {
		testkit.Must(r.log.SweepRuns(ctx))
	}
}

func TestSilenceIsNotCalledAnInterruption(t *testing.T) {
	r := newRunRig(t)
	r.ask(r.ann, "@bot pay")
	r.loseContact()
	r.notices(0, "interrupted")
	r.notices(1, contactLost)
	if runs := testkit.Must(r.log.Runs(ctx, r.ann, r.in.No)); len(runs) != 0 {
		t.Fatalf("shown as working: %+v", runs)
	}
	r.poll(room.RunPoll{Starting: true})
	r.notices(1, "bot was interrupted")
	r.notices(0, contactBack)
}

func TestALateResultIsPosted(t *testing.T) {
	r := newRunRig(t)
	answered := r.ask(r.ann, "@bot pay")
	failed := r.ask(r.ann, "@bot refund")
	r.loseContact()
	r.post(r.replyOf(answered))
	testkit.NoError(t, r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: failed.ID, Reason: room.RunFailed}))
	r.next("")
	r.notices(1, "bot failed.")
	r.notices(0, noResult)
	r.answered(r.follow(failed, r.ann, "!stop"), "Nothing is running")
}

func TestARunGoesOnWhenItsRunnerIsBack(t *testing.T) {
	r := newRunRig(t)
	run := r.ask(r.ann, "@bot pay")
	r.loseContact()
	for range 2 {
		if r.hasEnded(run) {
			t.Fatal("the runner is told to kill the program")
		}
	}
	r.notices(1, contactBack)
	r.answered(r.follow(run, r.ann, "!stop"), unconfirmed)
}

func TestAStopSaysThatItCannotReachTheRunner(t *testing.T) {
	comebacks := map[string]func(*runRig, *room.RunInput){
		"bot has stopped": func(r *runRig, run *room.RunInput) {
			if !r.hasEnded(run) {
				r.t.Fatal("the run goes on")
			}
			_ = r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: run.ID, Reason: room.RunInterrupted, ProcessesGone: true})
		},
		"bot had already finished": func(r *runRig, run *room.RunInput) { _, _ = r.log.Post(ctx, r.replyOf(run)) },
		"bot was interrupted":      func(r *runRig, _ *room.RunInput) { r.poll(room.RunPoll{Starting: true}) },
	}
	for want, comeBack := range comebacks {
		t.Run(want, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot pay")
			r.loseContact()
			for _, stop := range []string{"!stop", "!stop", "!stop @bot"} {
				r.answered(r.follow(run, r.ann, stop), cannotReach)
			}
			r.notices(0, "dropped")
			comeBack(r, run)
			r.next("")
			r.notices(1, want)
			r.notices(0, noResult)
			r.answered(r.follow(run, r.ann, "!stop"), "Nothing is running")
		})
	}
}

func TestARunThatNeverReachedItsRunnerDoesNotStartLate(t *testing.T) {
	r := newRunRig(t)
	r.say(r.in, r.ann, "@bot pay")
	request := room.RunPoll{TokenHash: secret.RoomKeyHash(uuid.NewString())}
	r.poll(request) // the response is lost
	r.loseContact()
	if got := r.poll(request); got.Run != nil || !got.TokenUsed {
		t.Fatalf("got %+v", got)
	}
	r.notices(1, noResult)
}
