package command_test

import (
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/appliancetest/testkit"
)

var runPayloads = map[string]string{
	"schedule.fire":                      `{"schedule_id":"s","engine":"celery","fire_id":"f"}`,
	"schedule.trigger_now":               `{"schedule_id":"s","scheduler":"celery-beat"}`,
	"schedule.trigger_now.via_scheduler": `{"schedule_id":"s","scheduler":"celery-beat"}`,
}

func TestARunIsSentAgainOnlyToItsSessionAndWithinTheWindow(t *testing.T) {
	t.Parallel()
	for action, payload := range runPayloads {
		r := newCommandRig(t)
		first, other := r.peer(agent.LongPoll), r.peer(agent.LongPoll)
		other.Session = "other"
		request := r.request(action, payload)
		request.Timeout = time.Hour
		testkit.Must(r.cmds.Issue(t.Context(), r.by, request))
		r.claimOne(first)
		for _, want := range []int{1, 1, 0} {
			r.clock.Advance(25 * time.Second)
			if n := len(r.claim(other, 10).Claimed); n != 0 {
				t.Errorf("%s went to another session", action)
			}
			if n := len(r.claim(first, 10).Claimed); n != want {
				t.Errorf("after %v, its session got %s %d times, want %d", r.clock.Now().Sub(rigStart), action, n, want)
			}
		}
	}
}

func TestARunIsNotSentAgainToPollsWithoutANonce(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	anybody := r.peer(agent.LongPoll)
	anybody.Session = ""
	r.issue("schedule.fire", runPayloads["schedule.fire"])
	r.issue("cancel_task", cancelPayload)
	r.claim(anybody, 10)
	r.clock.Advance(20 * time.Second)
	if got := r.claimOne(anybody).Command.Action; got != "cancel_task" {
		t.Errorf("%s was sent again", got)
	}
}

func TestASentRunIsNeverRequeued(t *testing.T) {
	t.Parallel()
	for action, payload := range runPayloads {
		r := newCommandRig(t)
		request := r.request(action, payload)
		request.IdempotencyKey = new("key")
		issue := func() command.Status { return testkit.Must(r.cmds.Issue(t.Context(), r.by, request)).Command.Status }
		timeOut := func() {
			r.clock.Advance(2 * time.Minute)
			testkit.Must(r.cmds.SweepTimeouts(t.Context()))
		}
		issue()
		timeOut()
		if got := issue(); got != command.Pending {
			t.Errorf("%s that was never sent is %s after a repeat of its request", action, got)
		}
		r.claimOne(r.peer(agent.WebSocket))
		if n := testkit.Must(r.cmds.Rescue(t.Context())); n != 0 {
			t.Errorf("a restart requeued %s", action)
		}
		timeOut()
		if got := issue(); got != command.TimedOut {
			t.Errorf("%s that was sent is %s after a repeat of its request", action, got)
		}
	}
}
