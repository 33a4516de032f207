package bridge_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
)

// setMode also changes what the rig's polls declare.
func (r *rig) setMode(mode room.OrderMode) {
	r.mode = mode
	r.exec(`UPDATE room_agents SET order_mode = ? WHERE room_agent_no = ?`, string(mode), r.helper.No)
	r.exec(`UPDATE rooms SET cast_revision = cast_revision + 1`)
}

// startRun polls as a runner with the default age limit does; nil if nothing starts.
func (r *rig) startRun() *room.RunInput {
	poll := room.RunPoll{TokenHash: secret.RoomKeyHash(uuid.NewString()), MaxTurns: 1, MaxAgeSeconds: 24 * 3600,
		Conversation: r.mode != room.ModeScript}
	return must(r.o.Timeline.PollRuns(ctx, r.helper, poll)).Run
}

func (r *rig) answer(run *room.RunInput) {
	r.post(timeline.Draft{Actor: r.helper, ThreadID: run.ThreadID.String(), Body: "done", RunID: run.ID})
}

// answerRuns answers each waiting question with "done", and returns the questions.
func (r *rig) answerRuns() (questions []string) {
	for run := r.startRun(); run != nil; run = r.startRun() {
		questions = append(questions, run.Message.Body)
		r.answer(run)
	}
	return questions
}

func isStatus(text string) bool { return strings.Contains(text, "** · ") }

// statuses lists the status messages once they have settled, as "text <thread>".
func (r *rig) statuses() (lines []string) {
	pass(5 * time.Second)
	for _, m := range r.outside.sent() {
		if isStatus(m.Text) {
			lines = append(lines, m.Text+" <"+m.ThreadID+">")
		}
	}
	return lines
}

func (r *rig) edits() (n int) {
	r.outside.set(func() { n = r.outside.edits })
	return n
}

func TestAStatusIsOneQuietMessageThatChangesInPlace(t *testing.T) {
	scenario(t, func(r *rig) {
		r.setMode(room.ModeScript)
		r.link("ann", r.ann)
		r.link("bob", r.bob)
		r.event("ann", posted("m1", "@helper deploy 1"))
		r.event("bob", posted("m2", "@helper deploy 2"))
		r.want(r.statuses(), "place 1 of its queue. Reply `!stop` to cancel it. <m1>", "place 2")
		run := r.startRun()
		r.want(r.statuses(), "**Running**", "place 1")
		r.answer(run)
		r.answer(r.startRun())
		r.want(r.statuses(), "**Done**", "**Done**")
		r.want(r.pushed(), "done", "done")
		pass(time.Hour)
		if r.edits() != 4 {
			t.Errorf("%d edits, want 4: a start and an end that wait together are one", r.edits())
		}
	})
}

func TestAFinalStatusIsSentOnlyIfItIsNews(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*rig)
		want []string
	}{
		"answered": {func(r *rig) { r.answerRuns() }, nil},
		"merged": {func(r *rig) {
			r.event("ann", replied("m1", "m2", "and the invoices"))
			r.startRun()
		}, []string{"**Running**"}},
		"stopped": {func(r *rig) { r.event("ann", replied("m1", "m2", "!stop")) }, nil},
		"deleted": {func(r *rig) { r.remove("ann", "m1") }, nil},
		"edited":  {func(r *rig) { r.edit("ann", "m1", "never mind") }, []string{"**Cancelled**"}},
		"reacted": {func(r *rig) { r.event("ann", reacted("m1", "r1")) }, []string{"**Cancelled**"}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(r *rig) {
				r.link("ann", r.ann)
				r.event("ann", posted("m1", "@helper count orders"))
				c.then(r)
				r.want(r.statuses(), c.want...)
			})
		})
	}
}

func TestAlertsGetAStatusOnlyForALongRun(t *testing.T) {
	scenario(t, func(r *rig) {
		for n := range 200 {
			r.alert(timeline.Notification{Headline: fmt.Sprint("task ", n, " failed"), Mention: r.helper.ID})
		}
		run := r.startRun()
		r.want(r.statuses())
		pass(80 * time.Second)
		r.want(r.statuses(), "**Running**")
		r.answer(run)
		for run := r.startRun(); run != nil; run = r.startRun() {
			pass(5 * time.Second)
			r.answer(run)
		}
		r.want(r.statuses(), "**Done**")
		if sent := len(r.outside.sent()); sent != 401 || r.edits() != 1 {
			t.Errorf("%d messages and %d edits, want the alerts, their answers and one status", sent, r.edits())
		}
	})
}

func TestAStatusSurvivesFaults(t *testing.T) {
	for name, faults := range map[string][]error{
		"lost response": {errLost, errLost, errLost},
		"outage":        {errDown, errDown},
		"rate limit":    {&chat.RateLimitError{RetryAfter: 5 * time.Second}},
	} {
		for _, sentBefore := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", sentBefore), func(t *testing.T) {
				scenario(t, func(r *rig) {
					r.link("ann", r.ann)
					r.write("ann", "@helper deploy")
					if sentBefore {
						r.statuses()
					}
					r.fail(faults...)
					r.startRun()
					pass(2 * time.Second)
					r.stop()
					r.start("first")
					r.write("ann", "!stop")
					pass(40 * time.Second)
					r.want(r.statuses(), "**Cancelling**")
					r.want(r.column(`SELECT action FROM bridge_outbox`))
				})
			})
		}
	}
}

func TestADeletedStatusStaysDeleted(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("ann", r.ann)
		r.write("ann", "@helper deploy")
		r.statuses()
		id := r.postID("**Queued**")
		ok(r.outside.Delete(ctx, "", id))
		r.remove("ann", id)
		r.want(r.startRuns(), "deploy")
		pass(time.Minute)
		r.want(r.statuses())
	})
}

func TestAStatusSaysThatTheAgentIsOffline(t *testing.T) {
	scenario(t, func(r *rig) {
		r.link("bob", r.bob)
		r.write("bob", "@helper deploy")
		const online = "place 1 of its queue. Reply"
		r.want(r.statuses(), online)
		for _, step := range []struct {
			change func()
			want   string
		}{
			{func() { r.offline.Store(true) }, "helper is offline right now."},
			{func() { must(r.people.SetDisabled(ctx, r.admin, r.ann.ID, true)) }, "its owner is disabled"},
			{func() { r.offline.Store(false) }, online},
		} {
			step.change()
			pass(15 * time.Second)
			r.want(r.statuses(), step.want)
		}
		r.want(r.pushed())
	})
}

func TestGuestsControlAnOrderByRepliesToItsStatus(t *testing.T) {
	scenario(t, func(r *rig) {
		r.setMode(room.ModeScript)
		ok(r.AllowGuests(ctx, r.admin, r.id, r.helper.ID, true))
		r.write("gus", "@helper deploy")
		r.statuses()
		status := r.postID("**Queued**")
		for _, step := range [][]string{
			{"moment mal", "**Paused**"},
			{"!go", "**Queued**"},
			{"!stop", "**Cancelled**"},
			{"!again", "**Cancelled**", "**Queued**"},
		} {
			r.event("gus", chat.Event{ThreadID: status, Text: step[0]})
			r.want(r.statuses(), step[1:]...)
		}
		r.want(r.startRuns(), "deploy")
		if slices.ContainsFunc(r.pushed(), isStatus) {
			t.Errorf("a status notifies phones: %q", r.pushed())
		}
	})
}
