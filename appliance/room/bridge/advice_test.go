package bridge_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/timeline"
)

func TestGuestIsAdvisedInEachThreadWithinALimit(t *testing.T) {
	scenario(t, func(r *rig) {
		again := chat.Event{ThreadID: r.write("U1", "@helper one"), Text: "@helper two"}
		r.event("U1", again)
		r.want(r.inChannel(), "guest")
		for range 12 {
			r.write("U1", "@helper hello")
		}
		pass(61 * time.Minute)
		r.event("U1", again)
		r.want(r.inChannel(), append(slices.Repeat([]string{"guest"}, 10), again.ThreadID)...)
	})
}

func TestAQueuedMentionThatExpiresGetsANotice(t *testing.T) {
	const expired = "helper did not get to this message in time. Mention it again to retry. <"
	for name, c := range map[string]struct {
		then    func(r *rig, id string)
		noticed bool
	}{
		"undelivered": {func(*rig, string) {}, true},
		"repeated":    {func(r *rig, id string) { r.event("U1", chat.Event{ThreadID: id, Text: "@helper please"}) }, true},
		"withdrawn":   {func(r *rig, _ string) { r.write("U1", "!stop") }, false},
		"deleted":     {func(r *rig, id string) { r.remove("U1", id) }, false},
		"runner":      {func(r *rig, _ string) { r.startRuns() }, false},
		"answered": {func(r *rig, _ string) {
			r.post(timeline.Draft{Actor: r.helper, ThreadID: r.last().ID.String(), Body: "done"})
		}, false},
		"delivered": {func(r *rig, _ string) { r.connections.Handled(r.helper.No, must(r.feed.Head(ctx, r.helper.No))) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.setMode(room.ModeClient)
				r.link("U1", r.ann)
				r.say(r.bob, "@helper from the console")
				id := r.write("U1", "@helper count orders")
				c.then(r, id)
				for range 2 {
					pass(16 * time.Minute)
					must(r.feed.Sweep(ctx))
				}
				got := slices.DeleteFunc(r.inChannel(), func(line string) bool { return !strings.Contains(line, expired) })
				if c.noticed {
					r.want(got, expired+id)
				} else {
					r.want(got)
				}
			})
		})
	}
}

func TestMentionOfTheBridgeNamesTheAgents(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		second := identity.NewAgent{Name: "second", Profile: room.Profile{ConnectionModel: room.AlwaysOn, Commands: identity.NoCommands()}}
		must(r.people.Register(ctx, identity.RegistrantOf(must(r.people.Operator(ctx))), second))
		ok(r.rooms.InviteAgent(ctx, r.admin, r.room.ID, "second"))
		for _, text := range []string{"@box why?", "@box @helper why?"} {
			r.event("U1", chat.Event{Text: text, Mentions: []chat.Mention{{Text: "@box", UserID: "bot"}}})
		}
		r.want(r.inChannel(), "`@helper`, `@second`")
	})
}

func TestFullStopEndsAnAgentsName(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		for _, text := range []string{"There @helper.", "Thanks @Helper. Now 32?", "`a @helper. b`", "me@helper.", "@here @Bob."} {
			r.write("U1", text)
		}
		r.want(r.acts(), "There @helper .", "Thanks @Helper . Now 32?")
		r.want(r.inChannel())
	})
}

func TestEachTypoIsReportedWithinALimit(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		root := r.write("U1", "plain")
		for range 61 {
			r.event("U1", chat.Event{ThreadID: root, Text: "@hepler hi"})
		}
		r.want(r.inChannel(), slices.Repeat([]string{"A mention matches nobody in this room. Did you mean @helper? <" + root}, 60)...)
	})
}

func TestReplyAndEditThatMissAnAgentWithoutARunner(t *testing.T) {
	scenario(t, func(r *rig) {
		r.setMode(room.ModeClient)
		r.link("U1", r.ann)
		root := r.write("U1", "@helper look it up")
		question := timeline.Draft{Actor: r.helper, ThreadID: r.last().ID.String(), Body: "which order?"}
		for _, text := range []string{"@Bob do you know?", "order 99"} {
			r.post(question)
			r.event("U1", chat.Event{ThreadID: root, Text: text})
		}
		r.want(r.acts(), "look it up")
		r.edit("U1", root, "@helper look up 99")
		r.want(r.inChannel(), "which", "which", "again with `@helper`. <"+root, "No agent starts on this edit")
	})
}

func TestEditAfterTheAnswerIsReported(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("U1", r.ann)
		root := r.write("U1", "@helper order 29")
		r.edit("U1", root, "@helper order 30")
		r.want(r.inChannel())
		r.answerRuns()
		r.edit("U1", root, "@helper order 31")
		r.want(r.inChannel(), "done", "ask again in a new message. <"+root)
	})
}

func TestAnEditThatAddressesAnAgentNeedsNoNewMessage(t *testing.T) {
	scenario(t, func(r *rig) {
		owner := identity.RegistrantOf(must(r.people.Operator(ctx)))
		profile := room.Profile{ConnectionModel: room.AlwaysOn, Commands: identity.NoCommands()}
		host := must(r.people.Register(ctx, owner, identity.NewAgent{Name: "host", Profile: profile})).Agent
		r.exec(`UPDATE room_agents SET policy = NULL`)
		ok(r.rooms.InviteAgent(ctx, r.admin, r.room.ID, host.Name))
		r.link("U1", r.ann)
		root := r.write("U1", "@helper order 29")
		r.answerRuns()
		r.edit("U1", root, "@host order 29")
		r.want(r.inChannel(), "done", "added @host")
	})
}
