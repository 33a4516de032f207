package rule

import (
	"testing"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
)

// confirmCancel completes the one cancel that waits, and lets time pass.
func (r *rig) confirmCancel() command.Command {
	r.t.Helper()
	c := r.claim(1)[0]
	r.send(task.FrameCommandResult, c.ID.String(), object{"status": "success", "result": object{"terminated": true}})
	r.clock.Advance(10 * time.Second)
	return testkit.Must(r.o.Commands.Get(r.t.Context(), r.project.No, c.ID))
}

func (r *rig) issueCancel(id string) {
	r.clock.Advance(time.Second)
	r.issueOnce("cancel_task", `{"engine":"celery","task_id":"`+id+`"}`)
}

func TestCancelIsSentAgainWhenAWorkerReceivesItsTaskAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.receive("t")
	r.issueCancel("t")
	r.expectSays(r.confirmCancel().Caveat(), "--statedb", true)
	r.expectSays(r.explain("t"), "It was cancelled at", true)
	r.expectSays(r.explain("t"), "down or shutting down misses the cancel", true)
	r.restart()
	for range 20 {
		r.receive("t")
		r.confirmCancel()
	}
	r.receive("t")
	r.claim(0)
	r.expectSays(r.explain("t"), "will not be sent again", true)
	r.reach("t", "started", "succeeded")
	r.expectSays(r.explain("t"), "It ran although it was cancelled", true)
}

func TestCancelOfARunningTaskIsNotCalledTooLate(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.receive("t")
	r.reach("t", "started")
	r.issueCancel("t")
	r.expectSays(r.confirmCancel().Caveat(), "--statedb", false)
	r.reach("t", "revoked")
	r.expectSays(r.explain("t"), "although", false)
}

func TestCancelIsSentAgainOnlyOnEvidence(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		play func(r *rig, late object)
		want int
	}{
		"no receipt":                 {func(r *rig, _ object) { r.receive("another") }, 0},
		"a receipt from before it":   {func(r *rig, late object) { r.report(late) }, 0},
		"it has started":             {func(r *rig, _ object) { r.report(r.failure("t", "mail.send", "mail", "", "")[:2]...) }, 0},
		"its id is used again":       {func(r *rig, _ object) { r.reach("t", "revoked", "received") }, 0},
		"two receipts in a row":      {func(r *rig, _ object) { r.receive("t"); r.clock.Advance(time.Second); r.receive("t") }, 1},
		"retried under the same id":  {func(r *rig, _ object) { r.retryAs("t", "t"); r.receive("t") }, 0},
		"retried as a separate task": {func(r *rig, _ object) { r.retryAs("t", "new"); r.receive("t", "new") }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.receive("t")
			r.clock.Advance(time.Second)
			late := r.event("task.received", "t", object{})
			r.issueCancel("t")
			r.confirmCancel()
			c.play(r, late)
			r.claim(c.want)
		})
	}
}

func TestFailedCancelIsNotSentAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.receive("t")
	r.issueCancel("t")
	r.refuse(r.claim(1)[0], "no broker")
	r.clock.Advance(time.Second)
	r.receive("t")
	r.claim(0)
}

func TestRevokedTaskSaysThatItHadStarted(t *testing.T) {
	t.Parallel()
	const partly, although = "may have done part of its work", "It ran although it was cancelled"
	for name, c := range map[string]struct {
		before, pending []string // what the task reaches before the cancel is issued, and before it completes
		late            bool     // its start is reported after its end
		started, ran    bool
	}{
		"never started":            {},
		"started before":           {before: []string{"started"}, started: true},
		"started while it is open": {pending: []string{"started"}, started: true, ran: true},
		"its start arrives last":   {late: true, started: true, ran: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.receive("t")
			r.reach("t", c.before...)
			r.issueCancel("t")
			r.clock.Advance(time.Second)
			r.reach("t", c.pending...)
			start := r.event("task.started", "t", object{"worker": "celery@a"})
			r.clock.Advance(time.Second)
			cancel := r.confirmCancel()
			r.reach("t", "revoked")
			if c.late {
				r.report(start)
			}
			r.expectSays(testkit.Must(r.o.Commands.Get(t.Context(), r.project.No, cancel.ID)).Caveat(), partly, c.started)
			r.expectSays(r.explain("t"), partly, c.started)
			r.expectSays(r.explain("t"), although, c.ran)
		})
	}
}

func TestTaskThatItsApplicationRevokedSaysThatItHadStarted(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.receive("t")
	r.reach("t", "started", "revoked")
	r.expectSays(r.explain("t"), "may have done part of its work", true)
}
