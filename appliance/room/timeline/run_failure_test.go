package timeline_test

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

func (r *runRig) fail(run *room.RunInput, reason room.RunFailure) {
	r.t.Helper()
	if err := r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: run.ID, Reason: reason}); err != nil {
		r.t.Fatal(err)
	}
}

func TestRepliesReachAConversationAfterAFailure(t *testing.T) {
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
			end(r, run)
			r.next("then switch traffic")
		})
	}
}

func TestALateMessageIsJudgedByWhenItWasWritten(t *testing.T) {
	const late = "bot was stopped by Ann before it began"
	for name, end := range map[string]func(*runRig, *room.RunInput){
		"button": func(r *runRig, run *room.RunInput) {
			testkit.NoError(r.t, r.log.CancelOrder(ctx, r.ann, r.in.No, run.ID))
		},
		"command": func(r *runRig, _ *room.RunInput) { r.say(r.in, r.ann, "!stop") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRunRig(t)
			other := r.answeredThread()
			run := r.ask(r.ann, "@bot migrate db")
			earlier := r.follow(run, r.ann, "@peer look").Item
			before := timeline.Delay{WrittenAt: r.clock.Now()}
			r.clock.Advance(time.Second)
			end(r, run)
			r.confirmStop(run)
			after := timeline.Delay{WrittenAt: r.clock.Now()}
			r.clock.Advance(time.Second)
			deliver := func(to *room.RunInput, body string, d timeline.Delay) timeline.Posted {
				return r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, ThreadID: to.ThreadID.String(), Body: body, Relay: timeline.Relay{Delay: d}})
			}
			r.answered(deliver(run, "@bot and clean up", before), late)
			r.answered(deliver(run, "then switch traffic", before), late)
			r.update(func(tx *store.Tx) error {
				_, _, err := r.log.EditDelayed(tx, earlier, "@bot look", before)
				return err
			})
			r.next("")
			deliver(other, "and db?", before)
			r.next("and db?")
			deliver(run, "@bot try again", after)
			r.next("@bot try again")
		})
	}
}
