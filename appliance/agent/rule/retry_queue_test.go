package rule

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/appliancetest/testkit"
)

func (r *rig) failOn(queue, id string) { r.failWith(id, object{"queue": queue}) }

func (r *rig) succeedOn(queue, id string) {
	r.report(r.event("task.received", id, object{"task_name": "pay", "queue": queue}))
	r.reach(id, "started", "succeeded")
}

// retryWent lets a user insist on the retry of a task of one queue, and the retry run on another.
func (r *rig) retryWent(from, to string) {
	id := from + "-to-" + to
	r.failOn(from, id)
	testkit.Must(r.o.Commands.Issue(r.t.Context(), admin, command.IssueRequest{ProjectNo: r.project.No, Action: "retry_task",
		Payload: []byte(`{"engine":"celery","rebuild":true,"task_id":"` + id + `"}`)}))
	r.answer(r.claim(1)[0], id+"-again")
	r.succeedOn(to, id+"-again")
}

func TestARebuiltRetryThatIsKnownToLeaveItsQueue(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before  func(r *rig)
		queue   string
		isTaken bool
	}{
		"no retry yet":             {func(r *rig) { r.succeedOn("celery", "other") }, "eu", true},
		"an unknown queue":         {func(r *rig) { r.retryWent("eu", "celery") }, "", true},
		"a retry has left it":      {func(r *rig) { r.retryWent("eu", "celery") }, "eu", false},
		"routed by its arguments":  {func(r *rig) { r.retryWent("eu", "eu"); r.retryWent("us", "us") }, "eu", true},
		"a route has been created": {func(r *rig) { r.retryWent("eu", "celery"); r.retryWent("eu", "eu") }, "eu", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			c.before(r)
			r.rule("backoff", "1m", "channels", []string{"ops"})
			r.failOn(c.queue, "t")
			r.expectSays(testkit.Must(r.requestBulk(`,"dry_run":true`)).Plan.Skipped.String(), "another queue", !c.isTaken)
			r.pass(0)
			r.pass(time.Minute)
			if c.isTaken {
				r.claim(1)
				return
			}
			r.claim(0)
			r.expectSays(fmt.Sprint(testkit.Must(r.DryRun(t.Context(), admin, r.project, change())).Notes), "another queue", true)
			r.expectSays(fmt.Sprint(r.runs()), "would run on the queue celery", true)
			r.expectTold("automation rule r has stopped trying for pay")
		})
	}
}

func TestRuleReportsARetryThatLeftItsQueue(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "1m", "times", 3, "channels", []string{"ops"})
	r.failOn("eu", "first")
	r.pass(0)
	r.pass(time.Minute)
	r.answer(r.claim(1)[0], "second")
	r.failOn("celery", "second")
	r.pass(0)
	r.pass(10 * time.Minute)
	r.claim(0)
	r.expect("failed: retry 1 of 3, task second, went to queue celery instead of eu",
		"skipped: it is a retry that went to queue celery instead of eu")
	r.expectTold("automation rule r has stopped trying for pay")
}
