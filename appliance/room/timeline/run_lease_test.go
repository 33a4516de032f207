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
	cannotReach = "Its runner cannot be reached, so the work may have finished"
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
	r.status(run.ID, "**Running** · bot is working on this.")
	r.answered(r.follow(run, r.ann, "!stop"), unconfirmed)
}

func TestAStopSaysThatItCannotReachTheRunner(t *testing.T) {
	comebacks := map[string]func(*runRig, *room.RunInput){
		"bot was stopped by Ann. It may have done some or all of the work.": func(r *runRig, run *room.RunInput) {
			if !r.hasEnded(run) {
				r.t.Fatal("the run goes on")
			}
			_ = r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: run.ID, Reason: room.RunInterrupted, ProcessesGone: true})
		},
		"bot had already finished when it was asked to stop by Ann.": func(r *runRig, run *room.RunInput) { _, _ = r.log.Post(ctx, r.replyOf(run)) },
	}
	for want, comeBack := range comebacks {
		t.Run(want, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot pay")
			r.loseContact()
			for _, stop := range []string{"!stop", "!stop", "!stop @bot"} {
				r.answered(r.follow(run, r.ann, stop), cannotReach)
			}
			comeBack(r, run)
			r.next("")
			if got := r.order(run.ID); got.Sentence() != want {
				t.Errorf("got %q", got.Status())
			}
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
