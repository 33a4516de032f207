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

const handOff = "Fixed.\n!order @bot deploy 2.4"

func admitting(actors ...room.Actor) *room.Policy {
	rule := room.Rule{Rooms: room.Selector{All: true}, RoomGroups: room.Selector{All: true}}
	for _, a := range actors {
		list := &rule.Users.IDs
		if a.Kind == room.KindAgent {
			list = &rule.Agents.IDs
		}
		*list = append(*list, a.ID.String())
	}
	return &room.Policy{Rules: []room.Rule{rule}}
}

// Ann owns both peer, which anybody may ask, and the script bot.
func TestAuthorityFollowsTheChain(t *testing.T) {
	r := newScriptRig(t)
	for _, c := range []struct {
		name    string
		by      room.Actor
		policy  *room.Policy
		refusal string
	}{
		{"the owner through her own agent", r.ann, room.OwnerOnly(), ""},
		{"another through the owner's agent", r.ben, room.OwnerOnly(), "peer asked this for Ben. Ben may not direct bot"},
		{"only the agent is admitted", r.ben, admitting(r.ann, r.peer), "Ben may not direct bot"},
		{"only the person is admitted", r.ben, admitting(r.ben), "peer may not direct bot"},
		{"both are admitted", r.ben, admitting(r.ben, r.peer), ""},
	} {
		t.Log(c.name)
		r.policy(r.bot, c.policy)
		parent := r.say(r.in, c.by, "@peer fix it and have it deployed").Orders[0]
		p := r.peerAnswers(handOff)
		if c.refusal != "" {
			r.answered(p, c.refusal)
			r.next("")
			continue
		}
		run := r.next(handOff)
		if o := r.order(run.ID); o.ParentID != parent.ID || run.Requester.Name != c.by.Name || run.Args != "deploy 2.4" {
			t.Fatalf("got %+v for %+v", run, o)
		}
		r.post(r.replyOf(run))
	}
}

func TestWithoutAChainTheSenderIsJudged(t *testing.T) {
	r := newScriptRig(t)
	r.policy(r.bot, room.OwnerOnly())
	r.answered(r.say(r.in, r.peer, handOff), "peer may not direct bot")
	r.update(func(tx *store.Tx) error {
		return r.log.Notify(tx, r.ann, timeline.Notification{ID: uuid.New(), RoomID: r.in.ID, Mention: r.peer.ID, Headline: "failed"})
	})
	r.answered(r.peerAnswers(handOff), "peer may not direct bot")
	r.policy(r.bot, admitting(r.peer))
	r.ask(r.peer, handOff)
}

func TestAScriptTakesOnlyAnExplicitHandOff(t *testing.T) {
	r := newScriptRig(t)
	for _, body := range []string{"That is the job of @bot", "@bot deploy 2.4", "Ask @bot like this:\n```\n!order @bot deploy\n```",
		"> !order @bot deploy\n\nask @bot", "say !order @bot deploy"} {
		r.say(r.in, r.ann, "@peer who deploys?")
		r.answered(r.peerAnswers(body), "an agent's mention starts no script")
		r.next("")
	}
	d := timeline.Draft{Actor: r.peer, RoomID: r.in.ID, Body: "deploy 2.4"}
	if _, _, err := r.log.PostTargeted(ctx, d, timeline.Targets{Names: []string{"bot"}}); err != nil {
		t.Fatal(err)
	}
	r.next("@bot deploy 2.4")
}

func TestASecondHandOffInAThreadMustBeConfirmed(t *testing.T) {
	r := newScriptRig(t)
	root := r.say(r.in, r.ann, "@peer fix it and have it deployed")
	r.peerAnswers(handOff)
	r.post(r.replyOf(r.next(handOff)))
	r.replyTo(root, r.ann, "danke!")
	r.label(r.peerAnswers(handOff), "Needs confirmation")
	r.next("")
	r.answered(r.replyTo(root, r.ann, "!again"), "`!again @peer` or `!again @bot`")
}

func TestCancellingAnOrderCancelsWhatItHandedOn(t *testing.T) {
	for name, cancel := range map[string]func(*runRig, timeline.Posted){
		"button": func(r *runRig, p timeline.Posted) {
			testkit.NoError(r.t, r.log.CancelOrder(ctx, r.ann, r.in.No, p.Orders[0].ID))
		},
		"deletion": func(r *runRig, p timeline.Posted) { r.remove(p.Item) },
		"command":  func(r *runRig, _ timeline.Posted) { r.say(r.in, r.ann, "!stop @peer") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptRig(t)
			root := r.say(r.in, r.ann, "@peer fix it and have it deployed")
			poll := room.RunPoll{TokenHash: secret.RoomKeyHash("peer"), MaxTurns: 2, MaxAgeSeconds: 3600, Conversation: true}
			run := testkit.Must(r.log.PollRuns(ctx, r.peer, poll)).Run
			withToken := r.peer
			withToken.OrderID = run.ID
			child := r.say(r.in, withToken, handOff)
			r.next(handOff)
			cancel(r, root)
			r.label(child, "Cancelling")

			late := timeline.Draft{Actor: r.peer, RoomID: r.in.ID, ThreadID: run.ThreadID.String(), Body: handOff, RunID: run.ID}
			if got := r.post(late); len(got.Orders) > 0 || name != "deletion" && !strings.Contains(got.Answers[0].Body, "was cancelled") {
				t.Fatalf("the reply of a cancelled order got %+v", got)
			}
		})
	}
}

func TestAStopReachesWhatAFinishedOrderHandedOn(t *testing.T) {
	for _, stop := range []string{"!stop", "!stop @peer"} {
		t.Run(stop, func(t *testing.T) {
			r := newScriptRig(t)
			root := r.say(r.in, r.ann, "@peer fix it and have it deployed")
			r.peerAnswers("On it.")
			withToken := r.peer
			withToken.OrderID = root.Orders[0].ID
			child := r.say(r.in, withToken, handOff)
			r.next(handOff)
			r.answered(r.replyTo(root, r.ann, stop), "bot was asked to stop by Ann")
			r.label(child, "Cancelling")
		})
	}
}

func TestAHandOffDoesNotOvertakeAReply(t *testing.T) {
	r := newScriptRig(t)
	root := r.say(r.in, r.ann, "@peer ship it")
	poll := room.RunPoll{TokenHash: secret.RoomKeyHash("peer"), MaxTurns: 2, MaxAgeSeconds: 3600, Conversation: true}
	run := testkit.Must(r.log.PollRuns(ctx, r.peer, poll)).Run
	r.replyTo(root, r.ben, "no, don't ship that")
	child := r.post(timeline.Draft{Actor: r.peer, RoomID: r.in.ID, ThreadID: run.ThreadID.String(), Body: handOff, RunID: run.ID})
	r.answered(child, "bot has not started, because Ben wrote")
	r.next("")
	r.replyTo(root, r.ann, "!go")
	r.next(handOff)
}
