package timeline_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// newScriptRig is a runRig whose bot is a script, and whose peer has a conversation.
func newScriptRig(t *testing.T, verbs ...string) *runRig {
	r := newRunRig(t)
	r.isScript, r.verbs = true, verbs
	r.next("")
	testkit.Must(r.log.PollRuns(ctx, r.peer, room.RunPoll{MaxTurns: 2, MaxAgeSeconds: 3600, Conversation: true}))
	return r
}

func (r *runRig) order(id uuid.UUID) timeline.Order {
	r.t.Helper()
	o, err := r.log.Order(ctx, r.ann, r.in.No, id)
	testkit.NoError(r.t, err)
	return o
}

func (r *runRig) status(id uuid.UUID, want string) {
	r.t.Helper()
	if got := r.order(id); got.Status() != want {
		r.t.Fatalf("the status is %q, want %q", got.Status(), want)
	}
}

// label checks the state that the status line of a post's only order shows now.
func (r *runRig) label(p timeline.Posted, want string) {
	r.t.Helper()
	if len(p.Orders) != 1 {
		r.t.Fatalf("%q has %d orders, and the answers %+v", p.Item.Body, len(p.Orders), p.Answers)
	}
	if got := r.order(p.Orders[0].ID); got.Label() != want {
		r.t.Fatalf("%q has the status %q, want %s", p.Item.Body, got.Status(), want)
	}
}

// tryNext starts a run if one can start.
func (r *runRig) tryNext() *room.RunInput {
	return r.poll(room.RunPoll{TokenHash: strings.Repeat(strings.ReplaceAll(uuid.NewString(), "-", ""), 2)}).Run
}

func TestTransitionsOfAnOrder(t *testing.T) {
	const queued, paused, unconfirmed, running, cancelling = "Queued", "Paused", "Needs confirmation", "Running", "Cancelling"
	const done, failed, cancelled = "Done", "Failed", "Cancelled"
	report := func(reason room.RunFailure) func(*runRig, timeline.Posted) {
		return func(r *runRig, p timeline.Posted) {
			_ = r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: p.Orders[0].ID, Reason: reason, ProcessesGone: true})
		}
	}
	reply := func(body string) func(*runRig, timeline.Posted) {
		return func(r *runRig, p timeline.Posted) { r.replyTo(p, r.ann, body) }
	}
	events := map[string]func(*runRig, timeline.Posted){
		"poll": func(r *runRig, _ timeline.Posted) { r.tryNext() },
		"output": func(r *runRig, p timeline.Posted) {
			_, _ = r.log.Post(ctx, r.replyOf(&room.RunInput{ID: p.Orders[0].ID, ThreadID: p.Item.ID}))
		},
		"no output":         report(room.RunNoOutput),
		"exit 1":            report(room.RunFailed),
		"killed":            report(room.RunInterrupted),
		"new runner":        func(r *runRig, _ timeline.Posted) { r.poll(room.RunPoll{Starting: true}) },
		"reply":             reply("@bot hmm wait, CI is red"),
		"colleague's reply": func(r *runRig, p timeline.Posted) { r.replyTo(p, r.ben, "stop") },
		"chat outside the thread": func(r *runRig, _ timeline.Posted) {
			r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, Body: "やっぱりやめて", Via: room.ViaConsole})
		},
		"colleague's chat outside": func(r *runRig, _ timeline.Posted) {
			r.post(timeline.Draft{Actor: r.ben, RoomID: r.in.ID, Body: "lunch?", Via: room.ViaConsole})
		},
		"program's post outside": func(r *runRig, _ timeline.Posted) { r.say(r.in, r.ann, "deploy requested") },
		"!stopp":                 reply("!stopp"),
		"!go":                    reply("!go"),
		"colleague's !go":        func(r *runRig, p timeline.Posted) { r.replyTo(p, r.ben, "!go") },
		"!stop":                  reply("!stop"),
		"cancel": func(r *runRig, p timeline.Posted) {
			testkit.NoError(r.t, r.log.CancelOrder(ctx, r.ben, r.in.No, p.Orders[0].ID))
		},
		"delete":           func(r *runRig, p timeline.Posted) { r.remove(p.Item) },
		"edit":             func(r *runRig, p timeline.Posted) { r.rewrite(&p.Item, "@bot deploy 2.5") },
		"edit mention out": func(r *runRig, p timeline.Posted) { r.rewrite(&p.Item, "never mind") },
		"a day, then poll": func(r *runRig, _ timeline.Posted) {
			r.clock.Advance(25 * time.Hour)
			r.tryNext()
		},
		"restore, then poll": func(r *runRig, _ timeline.Posted) {
			testkit.NoError(r.t, r.feed.Recover(ctx, true))
			r.tryNext()
		},
		"requester removed": func(r *runRig, _ timeline.Posted) {
			r.update(func(tx *store.Tx) error { return r.log.DropRequestsIn(tx, r.in.No, r.ann.No) })
		},
	}
	held := map[string]string{"!go": queued, "!stop": cancelled, "cancel": cancelled, "delete": cancelled, "edit mention out": cancelled,
		"a day, then poll": cancelled, "restore, then poll": failed, "requester removed": cancelled}
	// An event that a state does not list leaves the order in it.
	for _, state := range []struct {
		label string
		path  []string
		next  map[string]string
	}{
		{queued, nil, map[string]string{"poll": running, "reply": paused, "colleague's reply": paused, "chat outside the thread": paused, "!stopp": paused, "!stop": cancelled, "cancel": cancelled, "delete": cancelled,
			"edit mention out": cancelled, "a day, then poll": failed, "restore, then poll": failed, "requester removed": cancelled}},
		{paused, []string{"reply"}, held},
		{unconfirmed, nil, held},
		{running, []string{"poll"}, map[string]string{"output": done, "no output": done, "exit 1": failed, "killed": failed,
			"new runner": failed, "!stop": cancelling, "cancel": cancelling, "delete": cancelling}},
		{cancelling, []string{"poll", "cancel"}, map[string]string{"output": done, "no output": done, "exit 1": cancelled,
			"killed": cancelled, "new runner": cancelled}},
		{done, []string{"poll", "output"}, nil},
		{failed, []string{"poll", "exit 1"}, nil},
		{cancelled, []string{"cancel"}, nil},
	} {
		t.Run(state.label, func(t *testing.T) {
			r := newScriptRig(t)
			for name, event := range events {
				t.Log(name)
				if state.label == unconfirmed {
					r.replyTo(r.say(r.in, r.ann, "@bot deploy 2.3"), r.ann, "wait")
				}
				p := r.say(r.in, r.ann, "@bot deploy 2.4")
				for _, step := range state.path {
					events[step](r, p)
				}
				r.label(p, state.label)
				event(r, p)
				want, changes := state.next[name]
				if !changes {
					want = state.label
				}
				r.label(p, want)
				if last := testkit.Must(r.log.Orders(ctx, r.ann, r.in.No, p.Item.No)); last[0].ID != p.Orders[0].ID {
					t.Fatalf("%s has made another order", name)
				}
				r.say(r.in, r.ann, "!stop @bot")
				r.poll(room.RunPoll{Starting: true})
			}
		})
	}
}

// Each of these once withdrew an order, stopped it, ran it again or was dropped, by its words.
var replies = []string{"hmm wait, CI is red", "@bot hmm wait, CI is red", "danke!", "@bot danke!", "ignore the flaky login test",
	"stop", "no", "ok", "thanks", "👍", "🛑", "@bot deploy 2.5", "@Ben look", "ちょっと待って", "espera, ¡no!", "Ben, what do you think?"}

func TestNoReplyStartsAScriptAndEachPausesAWaitingOrder(t *testing.T) {
	r := newScriptRig(t)
	for _, body := range replies {
		p := r.say(r.in, r.ann, "@bot deploy 2.4")
		r.answered(r.replyTo(p, r.ann, body), "bot has not started, because Ann wrote something after the order. Reply `!go` to go on")
		r.next("")
		r.answered(r.replyTo(p, r.ann, "!go"), "Ann lets bot go on.")
		run := r.next("@bot deploy 2.4")
		r.answered(r.replyTo(p, r.ann, body), "bot does not read replies, and its order is still running. Reply `!stop`")
		r.post(r.replyOf(run))
		r.replyTo(p, r.ann, body)
		r.replyTo(p, r.ben, body)
		r.next("")
	}
}

func TestEveryReplyReachesAConversationInOrder(t *testing.T) {
	r := newRunRig(t)
	first := r.ask(r.ann, "@bot fix the tests")
	for i, body := range replies {
		r.answered(r.follow(first, []room.Actor{r.ann, r.ben}[i%2], body))
	}
	r.post(r.replyOf(first))
	before := r.counts()
	for _, body := range replies {
		run := r.next(body)
		r.next("")
		r.fail(run, room.RunNoOutput)
		r.status(run.ID, "**Done** · bot has read this and has nothing to say.")
	}
	if r.counts() != before {
		t.Error("silence was announced")
	}
}

func TestAScriptRunsOneOrderAtATimeAndShowsEachPlace(t *testing.T) {
	var changed []uuid.UUID
	t.Parallel()
	r := &runRig{isScript: true, rig: newRig(t, timeline.Options{OrderChanged: func(_ *store.Tx, o room.Order) error {
		changed = append(changed, o.ID)
		return nil
	}})}
	r.ann = r.person("Ann")
	r.bot = r.agent("bot", r.ann)
	r.in = r.room(room.ChannelPublic, r.ann, r.bot)
	run := r.ask(r.ann, "@bot deploy")
	var waiting []uuid.UUID
	for i := range 30 {
		user := r.person(fmt.Sprint("user", i))
		r.add(r.in, user)
		waiting = append(waiting, r.say(r.in, user, "@bot deploy").Orders[0].ID)
	}
	r.next("")
	r.status(waiting[1], "**Queued** · bot has this in place 2 of its queue.")
	r.status(waiting[10], "**Queued** · bot has 10 or more orders before this one.")
	r.poll(room.RunPoll{Running: []uuid.UUID{run.ID}, Progress: map[uuid.UUID]string{run.ID: "step `2`\nof 3 password=hunter22"}})
	if got := r.order(run.ID); !strings.HasPrefix(got.Status(), "**Running** · bot is working on this. `step '2' of 3") || strings.Contains(got.Progress, "hunter") {
		t.Fatalf("got %q", got.Status())
	}
	r.post(r.replyOf(run))
	changed = nil
	second := r.next("@bot deploy")
	r.status(waiting[10], "**Queued** · bot has this in place 10 of its queue.")
	if second.ID != waiting[0] || len(changed) != 12 || changed[10] != waiting[10] {
		t.Fatalf("%d status lines changed", len(changed))
	}
	testkit.NoError(t, r.log.FailRun(ctx, r.bot.No, room.RunReport{ID: second.ID, Reason: room.RunFailed, ExitStatus: 3}))
	r.notices(1, "bot failed with exit status 3.")
}

func TestASecondOrderOfOnePersonMustBeConfirmed(t *testing.T) {
	r := newScriptRig(t)
	run := r.ask(r.ann, "@bot deploy 2.4")
	writtenMeanwhile := timeline.Relay{Delay: timeline.Delay{WrittenAt: r.clock.Now()}}
	second := r.say(r.in, r.ann, "@bot hmm wait, CI is red")
	r.answered(second, "Reply `!go` to run this one too")
	r.label(r.say(r.in, r.ben, "@bot deploy 2.5"), "Queued")
	r.clock.Advance(time.Second)
	r.post(r.replyOf(run))
	r.post(r.replyOf(r.next("@bot deploy 2.5")))
	r.next("")
	r.post(r.replyOf(r.ask(r.ann, "@bot an order that nobody confirmed holds up no other")))
	r.answered(r.replyTo(second, r.ann, "@bot yes"), "Reply `!go` to run this one too")
	if err := r.log.ResumeOrder(ctx, r.ben, r.in.No, second.Orders[0].ID); !fault.Is(err, fault.Forbidden) {
		t.Fatalf("Ben confirms: %v", err)
	}
	r.answered(r.say(r.in, r.ann, "! Go."), "Ann lets bot go on.")
	r.post(r.replyOf(r.next("@bot hmm wait, CI is red")))
	r.label(r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, Body: "@bot deploy 2.4", Relay: writtenMeanwhile}), "Needs confirmation")
}

func TestAScriptTakesOnlyItsVerbs(t *testing.T) {
	r := newScriptRig(t, "deploy VERSION [HOST]", "status", "say TEXT...")
	direct := r.room(room.ChannelDirect, r.ann, r.bot)
	for _, c := range []struct {
		in               room.Ref
		body, verb, args string
	}{
		{r.in, "@bot deploy 2.4", "deploy", "2.4"},
		{r.in, "**@bot**: Deploy  `a` root@web", "deploy", "`a` root@web"},
		{r.in, "@bot status?\n", "status", ""},
		{r.in, "@bot deploy 1.7\nerst morgen, nicht jetzt", "", ""},
		{r.in, "＠bot　say　a b c", "say", "a b c"},
		{r.in, "@bot status war gestern rot, weiß jemand warum?", "", ""},
		{r.in, "@bot deploy", "", ""},
		{r.in, "@bot deploy 2.4 failed yesterday", "", ""},
		{r.in, "Tomorrow, just type:\n@bot deploy 2.4", "", ""},
		{direct, "deploy 2.4", "deploy", "2.4"},
		{r.in, "@bot danke!", "", ""},
		{r.in, "@bot deployment failed", "", ""},
		{r.in, "do not let @bot deploy 2.4", "", ""},
		{r.in, "deploy is what @bot does", "", ""},
		{r.in, "@bot is this right?\n```\n@bot deploy 2.4\n```", "", ""},
		{direct, "danke!", "", ""},
	} {
		p := r.say(c.in, r.ann, c.body)
		if c.verb == "" {
			r.answered(p, "bot did not run. It takes:\n\n- `@bot deploy VERSION [HOST]`\n- `@bot status`")
			r.next("")
			continue
		}
		run := r.next(c.body)
		if run.Verb != c.verb || run.Args != c.args {
			t.Errorf("%q has the verb %q and the arguments %q", c.body, run.Verb, run.Args)
		}
		d := r.replyOf(run)
		d.RoomID = c.in.ID
		r.post(d)
	}
}

func TestAnOrderToAScriptBeginsWithItsName(t *testing.T) {
	r := newScriptRig(t)
	const notice = "an order to a script begins with its name"
	root := r.say(r.in, r.ann, "@peer fix it, then have @bot deploy")
	for _, p := range []timeline.Posted{root, r.replyTo(root, r.ann, "and ask @bot.")} {
		if r.answered(p, notice); len(p.Orders) != 1 || p.Orders[0].AgentName != "peer" {
			t.Fatalf("%q made %+v", p.Item.Body, p.Orders)
		}
	}
	r.answered(r.say(r.in, r.ann, "did @bot finish?"), notice)
	r.in = r.room(room.ChannelDirect, r.ann, r.bot)
	r.answered(r.say(r.in, r.ann, "danke!"), notice)
	if run := r.ask(r.ann, "@bot. web db"); run.Args != "web db" {
		t.Fatalf("the arguments are %q", run.Args)
	}
}

func TestAnEditBeforeTheStartReplacesTheOrder(t *testing.T) {
	r := newScriptRig(t, "deploy VERSION")
	it := r.say(r.in, r.ann, "@bot delpoy 2.3").Item
	r.rewrite(&it, "@bot deploy 2.3")
	r.rewrite(&it, "@bot deploy 2.4")
	r.post(r.replyOf(r.next("@bot deploy 2.4")))
	for _, body := range []string{"@bot deploy 2.5", "@bot oops", "@bot deploy 2.6"} {
		r.rewrite(&it, body)
		r.next("")
	}
}

func TestRunAgainIsANewOrderOfWhoeverAsks(t *testing.T) {
	r := newScriptRig(t)
	first := r.say(r.in, r.ann, "@bot deploy 2.4")
	r.answered(r.replyTo(first, r.ben, "!again"), "bot has not finished with this order yet")
	r.fail(r.next("@bot deploy 2.4"), room.RunFailed)
	r.answered(r.say(r.in, r.ben, "!again"), "Reply `!again` in the thread")
	r.policy(r.bot, room.OwnerOnly())
	r.answered(r.replyTo(first, r.ben, "!again"), "Ben may not direct bot")
	r.policy(r.bot, &room.Policy{})
	again := r.replyTo(first, r.ben, "@bot !again")
	if _, err := r.log.RepeatOrder(ctx, r.ben, r.in.No, first.Orders[0].ID); !fault.Is(err, fault.Conflict) {
		t.Fatalf("a second tap: %v", err)
	}
	run := r.next("@bot deploy 2.4")
	if run.ID != again.Orders[0].ID || run.Message.Sender != "Ben" || run.Requester.Name != "Ben" {
		t.Fatalf("got %+v", run)
	}
	r.post(r.replyOf(run))

	// Ben has asked for the text that he saw.
	again = r.replyTo(first, r.ben, "!again")
	r.rewrite(&first.Item, "@bot wipe")
	r.label(again, "Cancelled")
	r.remove(first.Item)
	r.answered(r.replyTo(first, r.ben, "!again"), "message was deleted")
	r.next("")
}

func TestWhatWaitedIsJudgedByTheRunnerThatTakesIt(t *testing.T) {
	r := newRunRig(t)
	r.isScript = true
	before := r.say(r.in, r.ann, "@bot deploy 2.3")
	r.replyTo(before, r.ann, "@bot warte")
	r.next("")
	r.replyTo(before, r.ann, "!go")
	r.post(r.replyOf(r.next("@bot deploy 2.3")))
	r.next("")

	r.isScript = false
	r.next("")
	followUp := r.replyTo(before, r.ann, "danke!")
	r.isScript = true
	r.next("")
	r.label(followUp, "Failed")

	revoked := r.say(r.in, r.ben, "@bot deploy 2.4")
	r.policy(r.bot, room.OwnerOnly())
	r.next("")
	r.status(revoked.Orders[0].ID, "**Failed** · bot did not start on this message: its policy no longer allows the sender.")
}

func TestTheReplyToADeletedMessageIsDiscarded(t *testing.T) {
	r := newScriptRig(t)
	p := r.say(r.in, r.ann, "@bot echo hunter22")
	run := r.next(p.Item.Body)
	r.poll(room.RunPoll{Running: []uuid.UUID{run.ID}, Progress: map[uuid.UUID]string{run.ID: "hunter22"}})
	r.replyTo(p, r.ann, "!stop")
	r.remove(p.Item)
	r.poll(room.RunPoll{Running: []uuid.UUID{run.ID}, Progress: map[uuid.UUID]string{run.ID: "hunter22"}})
	d := r.replyOf(run)
	d.Body = "hunter22"
	if progress := r.order(run.ID).Progress; strings.Contains(r.post(d).Item.Body+progress, "hunter22") {
		t.Fatal("the deleted text is shown")
	}
}

func TestWhoMayGoOnAfterAPause(t *testing.T) {
	r := newScriptRig(t)
	p := r.say(r.in, r.ann, "@bot deploy 2.4")
	r.answered(r.replyTo(p, r.ben, "NO, the database is migrating"), "because Ben wrote")
	r.answered(r.replyTo(p, r.ben, "！ｇｏ"), "Ben lets bot go on")
	r.replyTo(p, r.ben, "wait")
	r.answered(r.replyTo(p, r.ann, "espera"), "because Ann wrote")
	r.answered(r.replyTo(p, r.ben, "!go"), "only Ann can")
	r.replyTo(p, r.ann, "!go")
	r.policy(r.bot, room.OwnerOnly())
	r.replyTo(p, r.ben, "no")
	r.label(p, "Queued")
}

func TestACorrectionOutsideTheThreadHoldsBothOrders(t *testing.T) {
	r := newScriptRig(t)
	fromChat := func(body string) timeline.Posted {
		return r.post(timeline.Draft{Actor: r.ann, RoomID: r.in.ID, Body: body, Relay: timeline.Relay{Delay: timeline.Delay{WrittenAt: r.clock.Now()}}})
	}
	mistake, correction := fromChat("@bot deploy 4.2"), fromChat("@bot deploy 4.3")
	r.next("")
	r.label(mistake, "Paused")
	r.notices(1, "Reply `!go` to go on")
	r.replyTo(correction, r.ann, "!go")
	r.next("@bot deploy 4.3")
}

func TestAStopOutsideThreadsPausesAColleaguesOrder(t *testing.T) {
	r := newScriptRig(t)
	run := r.ask(r.ann, "@bot deploy 12")
	carl := r.person("Carl")
	r.add(r.in, carl)
	waiting := r.say(r.in, carl, "@bot deploy 13")
	r.answered(r.say(r.in, r.ben, "!stop"), "bot still has an order of Ann, which this did not stop", "The order of Carl to bot is paused.")
	r.post(r.replyOf(run))
	r.next("")
	r.replyTo(waiting, carl, "!go")
	r.answered(r.follow(run, r.ben, "!stop"), "Nothing is running or queued in this thread.")
	r.next("@bot deploy 13")
}
