package rule

import (
	"slices"
	"testing"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/appliancetest/testkit"
)

const stopNewTask = "celery:new was already queued, and gets a cancel too"

func newRigThatCancels(t *testing.T) *rig {
	r := newRig(t)
	r.exec(`UPDATE agents SET capabilities = '{"celery":["retry_task","retry_by_reference_v1","cancel_task"]}'`)
	return r
}

// newRigWithCancelledFailure has the failed tasks t and other, of which a user has cancelled t.
func newRigWithCancelledFailure(t *testing.T) *rig {
	r := newRigThatCancels(t)
	r.fail("t", "other")
	r.cancelTask("t")
	r.confirmCancel()
	return r
}

// expectCancels takes the waiting commands, which must be the user's cancels of these tasks.
func (r *rig) expectCancels(refs ...string) {
	r.t.Helper()
	for _, c := range r.claim(len(refs)) {
		if c.Action != "cancel_task" || !slices.Contains(refs, *c.TargetID) || *c.IssuedBy != admin.ID {
			r.t.Errorf("got %s of %s by %s, want cancels of %s", c.Action, *c.TargetID, *c.IssuedBy, refs)
		}
	}
}

func TestRuleSkipsATaskThatFailsAfterItsCancel(t *testing.T) {
	t.Parallel()
	for name, respond := range map[string]func(*rig){
		"the worker ignores the cancel": func(r *rig) { r.confirmCancel() },
		"the cancel fails":              func(r *rig) { r.refuse(r.claim(1)[0], "no broker") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRigThatCancels(t)
			r.rule()
			r.receive("t")
			r.reach("t", "started")
			r.cancelTask("t")
			respond(r)
			r.fail("t")
			r.pass(5 * time.Minute)
			r.claim(0)
			r.expect("skipped: a user cancelled the task")
		})
	}
}

func TestBulkRetrySkipsACancelledTask(t *testing.T) {
	t.Parallel()
	r := newRigWithCancelledFailure(t)
	r.expectPlanned(``, "other")
	r.expectPlanned(`,"skip_unconfirmed":false`, "other")
	r.expectPlanned(`,"skip_retried":false`, "t other")
	plan := testkit.Must(r.requestBulk(`,"dry_run":true`)).Plan
	r.expectSays(plan.Skipped.String(), "1 task that a user cancelled", true)
	r.expectSays(r.explain("t"), "rules and bulk retries skip it", true)

	testkit.Must(r.requestBulk(`,"skip_retried":false`))
	r.supply()
	r.claim(2)
}

func TestCancelOutlastsItsCommand(t *testing.T) {
	t.Parallel()
	r := newRigWithCancelledFailure(t)
	r.exec(`DELETE FROM commands`)
	r.expectPlanned(``, "other")

	r.exec(`DELETE FROM tasks`)
	r.clock.Advance(time.Hour)
	r.fail("t")
	r.expectPlanned(``, "t")
}

func TestRetryOfSeveralIDsSkipsACancelledTask(t *testing.T) {
	t.Parallel()
	for action, payload := range map[string]string{
		"retry_task": `{"engine":"celery","task_id":"t","skip_retried":true}`,
		"bulk_retry": `{"filter":{"engine":"celery","task_ids":["t"]}}`,
	} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			r := newRigWithCancelledFailure(t)
			r.expectSays(r.issueOnce(action, payload).Command.Skipped.String(), "that a user cancelled", true)
			r.claim(0)
			r.expectPlanned(``, "other")
		})
	}
}

func TestCancelWithdrawsEveryKindOfPendingRetry(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(*rig){
		"by hand":                        func(r *rig) { r.issueRetry("celery:t") },
		"waiting in a bulk retry":        func(r *rig) { testkit.Must(r.requestBulk(``)) },
		"in a bulk retry that takes all": func(r *rig) { testkit.Must(r.requestBulk(`,"skip_retried":false`)) },
		"issued by a bulk retry": func(r *rig) {
			testkit.Must(r.requestBulk(``))
			r.supply()
		},
		"in a bulk_retry command": func(r *rig) {
			r.issueOnce("bulk_retry", `{"filter":{"engine":"celery","task_ids":["t"]},"skip_retried":false,"skip_unconfirmed":false}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRigThatCancels(t)
			r.fail("t")
			begin(r)
			r.expectSays(r.cancelTask("t").Caveat(), "was withdrawn", true)
			r.supply()
			if cancel := r.confirmCancel(); cancel.Status != command.Completed {
				t.Errorf("the cancel is %s", cancel.Status)
			}
			r.supply()
			r.claim(0)
		})
	}
}

func TestCancelWithdrawsThePendingRetryOfARetry(t *testing.T) {
	t.Parallel()
	r := newRigWithPendingRetry(t)
	r.pass(time.Minute)
	r.answer(r.claim(1)[0], "new")
	r.fail("new")
	r.pass(time.Second)

	caveat := r.cancelTask("t").Caveat()
	r.expectSays(caveat, withdrawnNote, true)
	r.expectSays(caveat, stopNewTask, false)
	if cancel := r.confirmCancel(); cancel.Status != command.Completed {
		t.Errorf("the cancel is %s", cancel.Status)
	}
	r.pass(30 * time.Minute)
	r.claim(0)
	r.expectPlanned(``, "")
}

func TestCancelReachesAQueuedRetry(t *testing.T) {
	t.Parallel()
	r := newRigThatCancels(t)
	r.fail("t")
	r.retryAs("t", "new")
	r.expectSays(r.cancelTask("t").Caveat(), stopNewTask, true)
	r.expectCancels("celery:new", "celery:t")

	r.reach("new", "received", "started", "succeeded")
	r.expectSays(r.cancelTask("t").Caveat(), "its retry celery:new has already succeeded", true)
}

func TestCancelCoversARetryThatIsConfirmedLater(t *testing.T) {
	t.Parallel()
	r := newRigWithPendingRetry(t)
	r.pass(time.Minute)
	retry := r.claim(1)[0]
	r.cancelTask("t")
	r.confirmCancel()
	r.answer(retry, "new")
	r.answer(retry, "new") // a repeat of the frame
	r.expectCancels("celery:new")
	r.fail("new")
	r.pass(30 * time.Minute)
	r.claim(0)
	r.expectPlanned(``, "")
}

func TestCancelStopsTheFallbackToRecordedArguments(t *testing.T) {
	t.Parallel()
	r := newRigThatCancels(t)
	r.fail("t")
	r.issueOnce("retry_task", `{"engine":"celery","task_id":"t","recorded_arguments":true}`)
	retry := r.claim(1)[0]
	r.cancelTask("t")
	r.confirmCancel()
	r.refuse(retry, "the result backend did not store the original arguments")
	r.claim(0)
}

func TestRetryByHandWarnsOfACancelAndLiftsIt(t *testing.T) {
	t.Parallel()
	r := newRigWithCancelledFailure(t)
	r.rule()
	issued := r.issueOnce("retry_task", `{"engine":"celery","task_id":"t"}`)
	r.expectSays(issued.Warning(), "A user cancelled this task", true)
	r.answer(r.claim(1)[0], "new")
	r.fail("new")
	r.pass(5 * time.Minute)
	r.claim(1)
}

func TestCancelOfARunningTaskIsUnconfirmedUntilItIsRevoked(t *testing.T) {
	t.Parallel()
	for end, want := range map[string]bool{"revoked": false, "succeeded": true} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			r := newRigThatCancels(t)
			r.receive("t")
			r.reach("t", "started")
			r.cancelTask("t")
			cancel := r.confirmCancel()
			if cancel.Status != command.Completed {
				t.Errorf("the cancel is %s", cancel.Status)
			}
			r.expectSays(cancel.Caveat(), "the stop is not confirmed", true)

			r.reach("t", end)
			cancel = testkit.Must(r.o.Commands.Get(t.Context(), r.project.No, cancel.ID))
			r.expectSays(cancel.Caveat(), "the stop is not confirmed", want)
		})
	}
}

func TestCancelOfAFailedCeleryTaskSaysThatItsIDIsRevoked(t *testing.T) {
	t.Parallel()
	const discards = "discard the task if it is sent again under this id"
	r := newRigThatCancels(t)
	r.fail("t")
	r.cancelTask("t")
	r.expectSays(*r.confirmCancel().Error, discards, true)

	r = newRigWithPendingRetry(t)
	r.cancelTask("t")
	r.expectSays(r.confirmCancel().Caveat(), discards, true)
}
