package timeline_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// runRig is a room with Ann's agent bot, her other agent peer, and Ben.
type runRig struct {
	*rig
	ann, ben, bot, peer room.Actor
	in                  room.Ref
	isScript            bool // of bot, whose runner otherwise has a conversation
	verbs               []string
}

func newRunRig(t *testing.T) *runRig {
	t.Parallel()
	return buildRunRig(t)
}

// buildRunRig does not call t.Parallel, which a synctest bubble forbids.
func buildRunRig(t *testing.T) *runRig {
	r := &runRig{rig: newRig(t, timeline.Options{})}
	r.ann, r.ben = r.person("Ann"), r.person("Ben")
	r.bot, r.peer = r.agent("bot", r.ann), r.agent("peer", r.ann)
	r.in = r.room(room.ChannelPublic, r.ann, r.ben, r.bot, r.peer)
	return r
}

func (r *runRig) poll(p room.RunPoll) room.RunPolled {
	r.t.Helper()
	p.MaxTurns, p.MaxAgeSeconds = 2, 24*3600
	p.Conversation, p.Verbs = !r.isScript, r.verbs
	out, err := r.log.PollRuns(ctx, r.bot, p)
	if err != nil {
		r.t.Fatal(err)
	}
	return out
}

// next starts the run of the message with that text; "" expects none.
func (r *runRig) next(want string) *room.RunInput {
	r.t.Helper()
	run := r.poll(room.RunPoll{TokenHash: secret.RoomKeyHash(uuid.NewString())}).Run
	if (run == nil) != (want == "") || run != nil && run.Message.Body != want {
		r.t.Fatalf("next run is %+v, want %q", run, want)
	}
	return run
}

func (r *runRig) ask(by room.Actor, body string) *room.RunInput {
	r.t.Helper()
	r.say(r.in, by, body)
	return r.next(body)
}

func (r *runRig) replyOf(run *room.RunInput) timeline.Draft {
	return timeline.Draft{Actor: r.bot, RoomID: r.in.ID, ThreadID: run.ThreadID.String(), Body: "done", RunID: run.ID}
}

func (r *runRig) follow(run *room.RunInput, by room.Actor, body string) timeline.Posted {
	return r.post(timeline.Draft{Actor: by, RoomID: r.in.ID, ThreadID: run.ThreadID.String(), Body: body})
}

// answeredThread starts a thread in which bot has answered Ann.
func (r *runRig) answeredThread() *room.RunInput {
	r.t.Helper()
	run := r.ask(r.ann, "@bot is web up?")
	r.post(r.replyOf(run))
	return run
}

func (r *runRig) notices(want int, text string) {
	r.t.Helper()
	got := 0
	for _, e := range r.events(r.bot) {
		if strings.Contains(e.body, text) && !e.flag {
			got++
		}
	}
	if got != want {
		r.t.Fatalf("%d notices say %q, want %d: %+v", got, text, want, r.events(r.bot))
	}
}

func (r *runRig) expireEvents(after time.Duration) {
	r.t.Helper()
	r.clock.Advance(after)
	if _, err := r.feed.Sweep(ctx); err != nil || len(r.events(r.bot)) > 0 {
		r.t.Fatalf("events are left: %v", err)
	}
}

func TestRunHasOneOutcome(t *testing.T) {
	r := newRunRig(t)
	r.say(r.in, r.ann, "@bot one")
	r.say(r.in, r.ann, "@bot two")
	request := room.RunPoll{TokenHash: secret.RoomKeyHash("token")}
	run := r.poll(request).Run
	if again := r.poll(request).Run; again.ID != run.ID {
		t.Fatal("a repeated poll started another run")
	}
	foreign := r.replyOf(run)
	foreign.Actor = r.peer
	if _, err := r.log.Post(ctx, foreign); err == nil {
		t.Fatal("another agent ended the run")
	}
	r.post(r.replyOf(run))
	before := r.counts()
	_, posted := r.log.Post(ctx, r.replyOf(run))
	failed := r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: run.ID, Reason: room.RunFailed})
	if room.RefusedCode(posted) != room.CodeRunEnded || room.RefusedCode(failed) != room.CodeRunEnded || r.counts() != before {
		t.Fatalf("second outcomes: %v, %v", posted, failed)
	}
	if got := r.poll(request); got.Run != nil || !got.TokenUsed {
		t.Fatalf("a used token got %+v", got)
	}
	r.next("@bot two")
	r.poll(room.RunPoll{Starting: true})
	r.next("")
	r.notices(1, "bot was interrupted")
}

func TestRunsOfAThreadTakeTurnsAndNeedNoMention(t *testing.T) {
	r := newRunRig(t)
	r.policy(r.bot, room.OwnerOnly())
	first := r.ask(r.ann, "@bot hello")
	if got := r.follow(first, r.ann, "and @property?"); len(got.Statuses) != 1 {
		t.Fatalf("a follow-up addresses %v", got.Statuses)
	}
	r.next("")
	r.post(r.replyOf(first))
	second := r.next("and @property?")
	if th := second.Thread; len(th) != 2 || th[0].Body != "@bot hello" || th[1].Body != "done" {
		t.Fatalf("thread: %+v", th)
	}
	r.post(r.replyOf(second))
	if got := r.follow(first, r.ben, "outside the policy").Answers; len(got) != 1 || !strings.HasPrefix(got[0].Body, "Ben may not direct bot") {
		t.Errorf("a refused follow-up is answered with %+v", got)
	}
	r.answered(r.follow(first, r.ben, "only for Ann"))
	r.policy(r.bot, &room.Policy{Rules: []room.Rule{}})
	r.follow(first, r.ann, "@peer look")
	r.follow(first, r.peer, "an agent")
	r.say(r.in, r.ann, "top level")
	r.next("")
}

func TestRunSaysThatItsThreadIsCut(t *testing.T) {
	r := newRunRig(t)
	first := r.ask(r.ann, "@bot hello")
	r.post(r.replyOf(first))
	for range 100 {
		r.follow(first, r.peer, "chatter")
	}
	r.follow(first, r.ann, "so?")
	if run := r.next("so?"); !run.Truncated || len(run.Thread) != 101 || run.Thread[0].Body != "@bot hello" {
		t.Fatalf("%d messages, truncated: %t", len(run.Thread), run.Truncated)
	}
}

func TestRunsOutliveTheEventBuffer(t *testing.T) {
	r := newRunRig(t)
	r.say(r.in, r.ann, "@bot before any runner")
	r.expireEvents(time.Hour)
	r.next("")
	r.next("")
	r.notices(1, "Older mentions have expired")
	r.say(r.in, r.ann, "@bot yesterday")
	r.expireEvents(24 * time.Hour)
	r.say(r.in, r.ann, "@bot an hour ago")
	r.expireEvents(time.Hour)
	r.next("@bot an hour ago")
	r.notices(1, "did not get to this message in time")
}

func TestRunIsNotRepeatedAfterARestore(t *testing.T) {
	r := newRunRig(t)
	r.next("")
	r.say(r.in, r.ann, "@bot deploy")
	if err := r.feed.Recover(ctx, true); err != nil {
		t.Fatal(err)
	}
	r.ask(r.ann, "@bot status")
	r.notices(1, "went back to an earlier state")
}

func TestRunInProgressInABackupIsNotCalledInterrupted(t *testing.T) {
	r := newRunRig(t)
	r.ask(r.ann, "@bot deploy")
	if err := r.feed.Recover(ctx, true); err != nil {
		t.Fatal(err)
	}
	r.poll(room.RunPoll{Starting: true})
	r.notices(1, "went back to an earlier state")
	r.notices(0, "interrupted")
}

func TestRunBudgetSpansThreadsAndRunners(t *testing.T) {
	r := newRunRig(t)
	for range 2 {
		r.post(r.replyOf(r.ask(r.peer, "@bot ping")))
		r.poll(room.RunPoll{Starting: true})
	}
	r.say(r.in, r.peer, "@bot ping")
	r.next("")
	r.notices(1, "bot has reached its limit of turns")
	r.ask(r.ben, "@bot go on")
	r.ask(r.peer, "@bot ping")
}

func TestRunLeaseExpiresUnlessRenewed(t *testing.T) {
	r := newRunRig(t)
	kept, lost := r.ask(r.ann, "@bot kept"), r.ask(r.ann, "@bot lost")
	for range 5 {
		if _, err := r.log.SweepRuns(ctx); err != nil {
			t.Fatal(err)
		}
		r.poll(room.RunPoll{Running: []uuid.UUID{kept.ID}})
	}
	r.notices(1, noResult)
	r.notices(0, contactLost)
	if ended := r.poll(room.RunPoll{Running: []uuid.UUID{kept.ID, lost.ID}}).Ended; len(ended) != 1 || ended[0] != lost.ID {
		t.Fatalf("ended: %v", ended)
	}
}

func TestRunIsStoppedWithinThePolicy(t *testing.T) {
	r := newRunRig(t)
	r.policy(r.bot, room.OwnerOnly())
	run := r.ask(r.ann, "@bot work")
	if err := r.log.CancelOrder(ctx, r.ben, r.in.No, run.ID); !fault.Is(err, fault.Forbidden) {
		t.Fatalf("Ben: %v", err)
	}
	if err := r.log.CancelOrder(ctx, r.ann, r.room(room.ChannelPublic, r.ann, r.bot).No, run.ID); !fault.Is(err, fault.NotFound) {
		t.Fatalf("from another room: %v", err)
	}
	for range 2 {
		if err := r.log.CancelOrder(ctx, r.ann, r.in.No, run.ID); err != nil {
			t.Fatal(err)
		}
	}
	r.notices(1, "bot was asked to stop by Ann")
}

func TestRunsEndWithTheMembership(t *testing.T) {
	r := newRunRig(t)
	run := r.ask(r.ann, "@bot work")
	r.say(r.in, r.ann, "@bot more")
	r.update(func(tx *store.Tx) error { return r.log.Leaving(tx, r.in.No, r.bot.No) })
	r.exec(`DELETE FROM room_members WHERE room_agent_no = ?`, r.bot.No)
	r.next("")
	if got := r.poll(room.RunPoll{Running: []uuid.UUID{run.ID}}); len(got.Ended) != 1 {
		t.Fatalf("%+v", got)
	}
}

func TestUnknownRunIsNotCalledEnded(t *testing.T) {
	r := newRunRig(t)
	lostInARestore := &room.RunInput{ID: uuid.New()}
	for range 2 {
		if r.hasEnded(lostInARestore) {
			t.Fatal("the runner is told to kill a program that nobody has stopped")
		}
	}
}

func TestAProgramGetsTheBackslashesThatWereTypedHere(t *testing.T) {
	r := newRunRig(t)
	r.ask(r.ann, `@bot grep a\.b`)
}
