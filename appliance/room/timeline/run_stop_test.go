package timeline_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
)

const unconfirmed = "and has not confirmed that yet."

func (r *runRig) hasEnded(run *room.RunInput) bool {
	return len(r.poll(room.RunPoll{Running: []uuid.UUID{run.ID}}).Ended) == 1
}

// confirmStop has the runner report that a stopped program is gone.
func (r *runRig) confirmStop(run *room.RunInput) {
	r.t.Helper()
	testkit.NoError(r.t, r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: run.ID, Reason: room.RunInterrupted, ProcessesGone: true}))
}

func TestStopDropsWhatIsQueuedInItsThread(t *testing.T) {
	for _, how := range []string{"button", "!interrupt", "!interrupt @bot", "!interrupt-all-agents", "!stop", "!Stop @bot", "!stop.", "@bot !stop"} {
		t.Run(how, func(t *testing.T) {
			r := newRunRig(t)
			run := r.ask(r.ann, "@bot deploy it")
			r.follow(run, r.ann, "and restart the workers")
			r.follow(run, r.ann, "and clear the cache")
			r.say(r.in, r.ann, "@bot another thread")
			stop := func() {
				if how != "button" {
					r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, ThreadID: run.ThreadID.String(), Body: how, RequestID: "once"})
				} else if err := r.log.CancelOrder(ctx, r.ann, r.in.No, run.ID); err != nil {
					t.Fatal(err)
				}
			}
			stop()
			if !r.hasEnded(run) {
				t.Fatal("the run goes on")
			}
			r.next("@bot another thread")
			r.next("")

			r.follow(run, r.ann, "@bot now deploy")
			stop() // a repeated request must not reach what was asked since
			r.next("")
			r.confirmStop(run)
			r.next("@bot now deploy")
			r.notices(1, "stop by Ann")
			r.notices(0, "was stopped")
			r.notices(1, "bot was asked to stop by Ann, "+unconfirmed+" bot will not start on 2 queued orders.")
		})
	}
}

func TestStopLeavesOtherAgentsAlone(t *testing.T) {
	r := newRunRig(t)
	poll := room.RunPoll{MaxTurns: 1, MaxAgeSeconds: 60}
	if _, err := r.log.PollRuns(ctx, r.peer, poll); err != nil {
		t.Fatal(err)
	}
	run := r.ask(r.ann, "@bot @peer work")
	if err := r.log.CancelOrder(ctx, r.ann, r.in.No, run.ID); err != nil {
		t.Fatal(err)
	}
	poll.TokenHash = secret.RoomKeyHash("peer")
	if got, err := r.log.PollRuns(ctx, r.peer, poll); err != nil || got.Run == nil {
		t.Fatalf("peer got %+v, %v", got, err)
	}
}

func TestInterruptOutsideAThreadStopsTheRoom(t *testing.T) {
	r := newRunRig(t)
	r.policy(r.bot, room.OwnerOnly())
	run := r.ask(r.ann, "@bot deploy it")
	r.follow(run, r.ann, "and restart the workers")
	r.say(r.in, r.ann, "@bot not started yet")
	r.say(r.room(room.ChannelPublic, r.ann, r.bot), r.ann, "@bot another room")
	for _, step := range []struct {
		by            room.Actor
		typed, answer string
		ended         bool
	}{
		{r.ben, "!interrupt @bot", "Ben may not direct bot", false},
		{r.ben, "!interrupt", "Say whom: !stop", false},
		{r.ann, "!compact @bot", "bot does not support", false},
		{r.ann, "!interrupt @bot", "bot was asked to stop by Ann, " + unconfirmed + " bot will not start on 2 queued orders.", true},
	} {
		got := r.post(timeline.Draft{Actor: step.by, RoomID: r.in.ID, Body: step.typed}).Answers
		if len(got) != 1 || !strings.HasPrefix(got[0].Body, step.answer) || r.hasEnded(run) != step.ended {
			t.Fatalf("%s by %s: %+v, want %q", step.typed, step.by.Name, got, step.answer)
		}
	}
	r.notices(1, "asked to stop")
	r.confirmStop(run)
	r.answered(r.say(r.in, r.ann, "!interrupt @bot"), "bot has nothing running or queued here.")
	r.next("@bot another room")
	r.next("")
}

func TestBareStopOutsideAThreadStopsTheSendersOnlyRun(t *testing.T) {
	r := newRunRig(t)
	bens := r.ask(r.ben, "@bot report")
	anns := r.ask(r.ann, "@bot deploy it")
	r.follow(anns, r.ann, "and restart the workers")
	r.answered(r.say(r.in, r.ann, "!stop"), "bot was asked to stop by Ann")
	if r.hasEnded(bens) || !r.hasEnded(anns) {
		t.Fatal("the wrong run was stopped")
	}
}

func TestStopIsConfirmedOnlyOnEvidence(t *testing.T) {
	r := newRunRig(t)
	stopped := r.ask(r.ann, "@bot deploy")
	r.follow(stopped, r.ann, "!stop")
	_ = r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: stopped.ID, Reason: room.RunInterrupted})
	r.notices(1, "bot was stopped by Ann. It may have done some or all of the work. Some of its processes may still be running.")

	for _, gone := range []bool{true, false} {
		slow := r.ask(r.ann, "@bot slow")
		testkit.NoError(t, r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: slow.ID, Reason: room.RunTimedOut, ProcessesGone: gone}))
	}
	r.notices(2, "bot timed out")
	r.notices(2, "processes may still be running")
}
