package rule

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/rawjson"
)

// newQueueRig has a worker whose default queue is "celery".
func newQueueRig(t *testing.T) *rig {
	r := newRig(t)
	r.send(task.FrameHeartbeat, "h", object{"last_flush_at": rawjson.FormatTime(r.clock.Now()),
		"adapter_health": object{"celery.worker_details": `{"celery@a":{"conf":{"task_default_queue":"celery"}}}`}})
	return r
}

// serve reports a worker that takes tasks from the queues.
func (r *rig) serve(worker, queues string) {
	r.send(task.FrameHeartbeat, "h-"+worker, object{"last_flush_at": rawjson.FormatTime(r.clock.Now()),
		"adapter_health": object{"celery.worker_details": `{"` + worker + `":{"active_queues":` + queues + `}}`}})
}

func (r *rig) failOn(queue, id string) { r.failWith(id, object{"queue": queue}) }

func (r *rig) succeedOn(queue, id string) {
	r.report(r.event("task.received", id, object{"task_name": "pay", "queue": queue}))
	r.reach(id, "started", "succeeded")
}

// retryWent lets a user retry a task of one queue, and the retry run on another.
func (r *rig) retryWent(from, to string) {
	id := from + "-to-" + to
	r.failOn(from, id)
	r.retryAs(id, id+"-again")
	r.succeedOn(to, id+"-again")
}

func TestARetryThatMayLeaveItsQueue(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before         func(r *rig)
		queue          string
		warns, isTaken bool // isTaken: by a rule
	}{
		"the default queue":        {func(r *rig) { r.succeedOn("eu", "other") }, "celery", false, true},
		"an unknown queue":         {func(r *rig) { r.retryWent("eu", "celery") }, "", false, true},
		"perhaps routed":           {func(r *rig) { r.succeedOn("eu", "other") }, "eu", true, true},
		"chosen by its sender":     {func(r *rig) { r.succeedOn("celery", "other") }, "eu", true, false},
		"a retry has left it":      {func(r *rig) { r.retryWent("eu", "celery") }, "eu", true, false},
		"a retry has stayed":       {func(r *rig) { r.retryWent("eu", "eu") }, "eu", false, true},
		"routed elsewhere":         {func(r *rig) { r.retryWent("mail", "mail") }, "celery", true, false},
		"routed by its arguments":  {func(r *rig) { r.retryWent("eu", "eu"); r.retryWent("us", "us") }, "eu", false, true},
		"a route has been created": {func(r *rig) { r.retryWent("eu", "celery"); r.retryWent("eu", "eu") }, "eu", false, true},
		"the same workers serve both": {func(r *rig) {
			r.serve("celery@b", `["celery","urgent"]`)
			r.retryWent("urgent", "celery")
		}, "urgent", true, true},
		"one worker does not serve it": {func(r *rig) {
			r.serve("celery@b", `["celery","eu"]`)
			r.serve("celery@c", `["celery"]`)
			r.retryWent("eu", "celery")
		}, "eu", true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const warning = "may be retried on another queue"
			r := newQueueRig(t)
			c.before(r)
			r.rule("backoff", "1m", "channels", []string{"ops"})
			r.failOn(c.queue, "t")
			r.expectSays(fmt.Sprint(r.doubts().Warnings()), warning, c.warns)
			if c.warns {
				r.expectSays(fmt.Sprint(testkit.Must(r.DryRun(t.Context(), admin, r.project, change())).Notes), warning, true)
			}
			r.pass(0)
			r.pass(time.Minute)
			if c.isTaken {
				r.claim(1)
				return
			}
			r.claim(0)
			r.expectSays(fmt.Sprint(r.runs()), "instead of "+c.queue, true)
			r.expectTold("automation rule r has stopped trying for pay")
		})
	}
}

func TestRuleReportsARetryThatLeftItsQueue(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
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
