package rule

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/redact"
)

func order(n int) object { return object{"args": []int{n}, "kwargs": object{}} }

func TestOfAnOrderThatWasSentThreeTimesOnlyTheLastIsRetried(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for _, id := range []string{"first", "second", "third"} {
		r.failWith(id, order(5000))
	}
	r.failWith("other", order(5001))
	r.expectPlanned("", "third other")
	plan := testkit.Must(r.requestBulk(`,"dry_run":true`)).Plan
	r.expectSays(plan.Skipped[0].String(), "2 tasks for which a later task has the same name and arguments: first, second", true)

	r.expectPlanned(`,"skip_unconfirmed":false`, "first second third other")
	plan = testkit.Must(r.requestBulk(`,"dry_run":true,"skip_unconfirmed":false`)).Plan
	r.expectSays(fmt.Sprint(plan.Doubts.Warnings()), "For 2 tasks, a later one has the same arguments", true)
}

func TestTasksThatAllLookAlikeAreAllRetried(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for _, id := range []string{"a", "b", "c"} {
		r.failWith(id, object{"args": []string{"hidden"}, "kwargs": object{}})
	}
	r.expectPlanned("", "a b c")
}

func TestARuleSkipsATaskThatWasSentAgainDuringItsBackoff(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "1m")
	r.failWith("failed", order(8000))
	r.pass(0)
	r.failWith("resent", order(8000))
	r.exec(`UPDATE tasks SET state = 'success' WHERE task_id = 'resent'`)
	r.pass(time.Hour)
	r.pass(time.Hour)
	r.claim(0)
	r.expectSays(fmt.Sprint(r.runs()), "a later task has the same name and arguments", true)
}

func TestATaskThatOnlyFailedToStoreItsResultIsNotRetried(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "1m")
	r.failWith("ran", order(6002))
	r.exec(`UPDATE tasks SET traceback = ?`, "  File \"celery/app/trace.py\", line 606, in trace_task\n    task.backend.mark_as_done(\n")
	r.expectPlanned("", "")
	r.pass(0)
	r.pass(time.Hour)
	r.claim(0)
	r.expectSays(fmt.Sprint(r.runs()), "only failed to store its result", true)
	r.expectPlanned(`,"skip_unconfirmed":false`, "ran")
}

func TestAnOrderThatCameByEventsMatchesTheAgentsReport(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.failWith("failed", object{"args": []string{"K-41"}, "kwargs": object{"rush": true}})
	r.failWith("other", order(1))
	r.failWith("queued", order(2))
	r.exec(`UPDATE tasks SET state = 'pending', args = ?, kwargs = ? WHERE task_id = 'queued'`, `"('K-41',)"`, `"{'rush': True}"`)
	r.expectPlanned("", "other")
}

func TestARetryOfTheEarlierTaskStandsForTheLaterOne(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.failWith("first", order(1))
	r.failWith("second", order(1))
	r.failWith("other", order(2))
	r.retryAs("first", "by-support")
	r.failWith("by-support", order(1))
	r.exec(`UPDATE tasks SET state = 'success' WHERE task_id = 'by-support'`)
	r.expectPlanned("", "other")
}

func TestABulkRetrySkipsWhatWasSentAgainWhileItWaited(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.failWith("v38", order(38))
	r.failWith("v39", order(39))
	testkit.Must(r.requestBulk(""))
	r.clock.Advance(time.Second)
	r.failWith("again", order(39))
	r.exec(`UPDATE tasks SET state = 'success' WHERE task_id = 'again'`)
	r.supply()
	r.expectSays(string(r.claim(1)[0].Payload), "v38", true)
}

func TestAPreviewWarnsOfAResendThatCannotBeCompared(t *testing.T) {
	t.Parallel()
	masked := object{"args": []any{3, redact.MaskPrefix + "]"}, "kwargs": object{}}
	for name, c := range map[string]struct {
		failed, later object
		warns         bool
	}{
		"by keyword":     {order(3), object{"args": []int{}, "kwargs": object{"order": 3}}, true},
		"with a default": {order(3), object{"args": []int{3}, "kwargs": object{"rush": false}}, true},
		"masked":         {masked, masked, true},
		"another order":  {order(3), object{"args": []int{}, "kwargs": object{"order": 4}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.failWith("failed", c.failed)
			r.failWith("later", c.later)
			r.exec(`UPDATE tasks SET state = 'success' WHERE task_id = 'later'`)
			r.expectPlanned("", "failed")
			plan := testkit.Must(r.requestBulk(`,"dry_run":true`)).Plan
			r.expectSays(fmt.Sprint(plan.Doubts.Warnings()), "may have the same arguments", c.warns)
		})
	}
}
