package timeline_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

const unconfirmed = "It may still be working, or may have finished already."

func (r *runRig) hasEnded(run *room.RunInput) bool {
	return len(r.poll(room.RunPoll{Running: []uuid.UUID{run.ID}}).Ended) == 1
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
				} else if err := r.log.StopRun(ctx, r.ann, r.in.No, run.ID); err != nil {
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
			r.next("@bot now deploy")
			r.notices(1, "bot was asked to stop by Ann. "+unconfirmed+" 2 queued messages were dropped.")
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
	if err := r.log.StopRun(ctx, r.ann, r.in.No, run.ID); err != nil {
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
		{r.ben, "!interrupt", "Say whom", false},
		{r.ann, "!compact @bot", "bot does not support", false},
		{r.ann, "!interrupt @bot", "bot was asked to stop by Ann. " + unconfirmed + " 2 queued messages were dropped.", true},
		{r.ann, "!interrupt @bot", "bot has nothing running or queued here.", true},
	} {
		got := r.post(timeline.Draft{Actor: step.by, RoomID: r.in.ID, Body: step.typed}).Answers
		if len(got) != 1 || !strings.HasPrefix(got[0].Body, step.answer) || r.hasEnded(run) != step.ended {
			t.Fatalf("%s by %s: %+v, want %q", step.typed, step.by.Name, got, step.answer)
		}
	}
	r.notices(2, "1 queued message was dropped.")
	r.next("@bot another room")
	r.next("")
}

func TestStopThatCrossesTheAnswerReachesTheNextRun(t *testing.T) {
	r := newRunRig(t)
	first := r.ask(r.ann, "@bot deploy it")
	r.follow(first, r.ann, "and restart the workers")
	r.follow(first, r.ann, "and clear the cache")
	r.post(r.replyOf(first))
	second := r.next("and restart the workers\nand clear the cache")
	r.follow(first, r.ann, "please")
	stop := func() {
		if err := r.log.StopRun(ctx, r.ann, r.in.No, first.ID); err != nil {
			t.Fatal(err)
		}
	}
	stop()
	if !r.hasEnded(second) {
		t.Fatal("the next run goes on")
	}
	r.next("")

	r.follow(first, r.ann, "@bot now deploy")
	stop()
	r.next("@bot now deploy")
}

func TestBareStopOutsideAThreadStopsTheSendersOnlyRun(t *testing.T) {
	r := newRunRig(t)
	bens := r.ask(r.ben, "@bot report")
	anns := r.ask(r.ann, "@bot deploy it")
	r.follow(anns, r.ann, "and restart the workers")
	for _, want := range []string{"bot was asked to stop by Ann.", "Say whom"} {
		got := r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, Body: "!stop"}).Answers
		if len(got) != 1 || !strings.HasPrefix(got[0].Body, want) {
			t.Fatalf("got %+v, want %q", got, want)
		}
	}
	if r.hasEnded(bens) || !r.hasEnded(anns) {
		t.Fatal("the wrong run was stopped")
	}
}

func TestAStopIsReportedAsTheRunnerConfirmsIt(t *testing.T) {
	stops := map[string]func(*runRig, *room.RunInput){
		"typed": func(r *runRig, run *room.RunInput) { r.follow(run, r.ann, "!stop") },
		"deleted": func(r *runRig, run *room.RunInput) {
			r.update(func(tx *store.Tx) error {
				_, err := r.log.Delete(tx, testkit.Must(timeline.ItemByID(tx, run.Message.ID)))
				return err
			})
		},
	}
	for how, stop := range stops {
		for reason, want := range map[room.RunFailure]string{
			"":                  "bot had already finished",
			room.RunNoOutput:    "bot had already finished",
			room.RunFailed:      "bot has stopped",
			room.RunInterrupted: "bot has stopped",
		} {
			t.Run(how+"/"+string(reason), func(t *testing.T) {
				r := newRunRig(t)
				run := r.ask(r.ann, "@bot deploy it")
				stop(r, run)
				r.notices(0, "was stopped")
				r.notices(1, "bot was asked to stop")
				for range 2 {
					var err error
					if reason == "" {
						_, err = r.log.Post(ctx, r.replyOf(run))
					} else {
						err = r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: run.ID, Reason: reason, ProcessesGone: true})
					}
					if room.RefusedCode(err) != room.CodeRunEnded {
						t.Fatalf("got %v", err)
					}
				}
				r.notices(1, want)
				r.follow(run, r.ann, "never mind")
				r.next("")
			})
		}
	}
}

func TestStopIsConfirmedOnlyOnEvidence(t *testing.T) {
	r := newRunRig(t)
	stopped := r.ask(r.ann, "@bot deploy")
	r.follow(stopped, r.ann, "!stop")
	_ = r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: stopped.ID, Reason: room.RunInterrupted})
	r.notices(0, "has stopped")
	r.notices(1, "bot may still be working")

	for _, gone := range []bool{true, false} {
		slow := r.ask(r.ann, "@bot slow")
		testkit.NoError(t, r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: slow.ID, Reason: room.RunTimedOut, ProcessesGone: gone}))
	}
	r.notices(2, "bot timed out")
	r.notices(1, "processes may still be running")
}

func TestOnlyTheRunnerOfAStoppedRunConfirmsAStop(t *testing.T) {
	r := newRunRig(t)
	stopped := r.ask(r.ann, "@bot one")
	r.follow(stopped, r.ann, "!stop")
	failed := r.ask(r.ann, "@bot two")
	_ = r.log.FailRun(ctx, r.peer.No, room.RunReport{ID: stopped.ID, Reason: room.RunInterrupted})
	for range 2 {
		_ = r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: failed.ID, Reason: room.RunFailed})
	}
	r.poll(room.RunPoll{Starting: true})
	r.notices(0, "has stopped")
}
