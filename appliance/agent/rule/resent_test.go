package rule

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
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

// succeedOthers stores tasks of another name after the newest.
func (r *rig) succeedOthers(n int) {
	r.exec(`WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < ?)
		INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at)
		SELECT unhex(printf('%.12s7fffbfff%012x', hex(id), i)), project_no, engine, task_id || i, 'other', 'success', priority, created_at, updated_at
		FROM n, (SELECT * FROM tasks ORDER BY id DESC LIMIT 1)`, n)
	r.clock.Advance(time.Second)
}

func (r *rig) indexTasks() {
	service := testkit.Must(records.New(r.db, records.Options{RetentionDays: 1}))
	testkit.Must(sliced.Run(r.t.Context(), service.IndexTasks))
}

func TestAResendIsFoundAmongAnyNumberOfTasks(t *testing.T) {
	t.Parallel()
	call := func(args ...any) object { return object{"args": args, "kwargs": object{}} }
	r := newRig(t)
	r.failWith("first", call(7001, "a"))
	r.succeedOthers(9000)
	for i, id := range []string{"equal", "keyword", "longer", "shorter", "other", "changed"} {
		r.failWith(id, call(7002+i, "a"))
	}
	r.succeedOthers(9000)
	r.failWith("equal-again", call(7002, "a"))
	r.failWith("keyword-again", object{"args": []any{7003}, "kwargs": object{"kind": "a"}})
	r.failWith("longer-again", call(7004, "a", true))
	r.failWith("shorter-again", call(7005))
	r.failWith("other-again", call(7006, "b"))
	r.failWith("changed-again", call(1))
	r.exec(`UPDATE tasks SET state = 'success' WHERE task_id LIKE '%-again'`)
	r.succeedOthers(9000)
	r.failWith("last", call(7009, "a"))
	r.expectPlanned("", "first other changed last")
	r.indexTasks()
	r.expectPlanned("", "first other changed last")
	r.exec(`UPDATE tasks SET args = '[7007,"a"]' WHERE task_id = 'changed-again'`)
	r.expectPlanned("", "first other last")
}

func TestAResendIsFoundAmongManyEqualTasks(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.failWith("failed", order(7001))
	r.failWith("other", order(7002))
	r.succeedOthers(9000)
	r.exec(`UPDATE tasks SET (name, args, kwargs) = (SELECT name, args, kwargs FROM tasks WHERE task_id = 'failed')
		WHERE task_no BETWEEN 5000 AND 6000`)
	r.indexTasks()
	r.expectPlanned("", "other")
}

func TestTasksThatAllLookAlikeAreAllRetried(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for _, id := range []string{"a", "b", "c", "d", "e", "f"} {
		r.failWith(id, object{"args": []string{"hidden"}, "kwargs": object{}})
	}
	r.expectPlanned("", "a b c d e f")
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

func call(kwargs object, args ...any) object {
	return object{"args": append([]any{}, args...), "kwargs": kwargs}
}

func TestAResendThatCannotBeProven(t *testing.T) {
	t.Parallel()
	const masked = redact.MaskPrefix + "]"
	none := object{}
	for name, c := range map[string]struct {
		failed, later object
		copies        int // of the later task
		want          retry.Resend
	}{
		"by keyword":           {order(3), call(object{"order": 3}), 1, retry.MaybeResent},
		"two by keyword":       {call(none, 3, 50), call(object{"order": 3, "amount": 50}), 1, retry.MaybeResent},
		"with a default":       {order(3), call(object{"rush": false}, 3), 1, retry.MaybeResent},
		"without its default":  {call(object{"rush": false}, 3), order(3), 1, retry.MaybeResent},
		"masked last":          {call(none, 3, masked), call(none, 3, masked), 1, retry.MaybeResent},
		"masked first":         {call(none, masked, 3), call(none, masked, 3), 1, retry.MaybeResent},
		"masked in an object":  {call(none, object{"id": 3, "to": masked}), call(none, object{"id": 3, "to": masked}), 1, retry.MaybeResent},
		"all masked":           {call(none, masked), call(none, masked), 1, retry.ResendUnknown},
		"a template for many":  {call(none, masked, "welcome"), call(none, masked, "welcome"), 1, retry.ResendUnknown},
		"masked, sent often":   {call(none, 824, masked), call(none, 824, masked), 9, retry.MaybeResent},
		"a template by number": {call(none, masked, 7), call(none, masked, 7), 50, retry.ResendUnknown},
		"another order":        {order(3), call(object{"order": 4}), 1, retry.NotResent},
		"another masked order": {call(none, masked, 3), call(none, masked, 4), 1, retry.NotResent},
		"another keyword":      {call(object{"user": 5}), call(object{"group": 5}), 1, retry.NotResent},
		"an id as text":        {order(213), call(none, "213"), 1, retry.MaybeResent},
		"an amount's zeros":    {call(none, 212, "19.90"), call(none, 212, "19.9"), 1, retry.MaybeResent},
		"another amount":       {call(none, 212, "100"), call(none, 212, "10"), 1, retry.NotResent},
		"swapped":              {call(object{"from": 1, "to": 2}), call(object{"from": 2, "to": 1}), 1, retry.NotResent},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.rule("backoff", "1m")
			r.failWith("failed", c.failed)
			r.pass(0)
			for i := range c.copies {
				r.failWith(fmt.Sprint("later", i), c.later)
			}
			r.exec(`UPDATE tasks SET state = 'success' WHERE task_id LIKE 'later%'`)

			if c.want == retry.MaybeResent {
				r.expectPlanned("", "")
				r.expectSays(r.riskOf("failed").Warning(), "may be the same work", true)
			} else {
				r.expectPlanned("", "failed")
			}
			r.expectSays(fmt.Sprint(r.doubts().Warnings()), "cannot tell whether", c.want == retry.ResendUnknown)
			r.expectSays(r.riskOf("failed").Warning(), "cannot tell whether", c.want == retry.ResendUnknown)
			r.expectPlanned(`,"skip_unconfirmed":false`, "failed")

			notes := testkit.Must(r.DryRun(t.Context(), admin, r.project, change())).Notes
			r.expectSays(fmt.Sprint(notes), "notifies its channels instead of retrying", c.want == retry.MaybeResent)
			r.expectSays(fmt.Sprint(notes), "the rule cannot notice", c.want == retry.ResendUnknown)

			r.pass(time.Minute)
			r.expectSays(fmt.Sprint(r.runs()), "may be the same work", c.want == retry.MaybeResent)
			if c.want == retry.MaybeResent {
				r.claim(0)
			} else {
				r.claim(1)
			}
		})
	}
}

func TestOfAMaskedOrderThatFailedEachTimeOnlyTheLastIsRetried(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for _, id := range []string{"first", "second", "third"} {
		r.failWith(id, call(object{}, 7, redact.MaskPrefix+"]"))
	}
	plan := testkit.Must(r.requestBulk(`,"dry_run":true`)).Plan
	r.expectSays(plan.Skipped[0].String(), "may be the same work: first, second", true)
	r.expectPlanned("", "third")
}

func TestMailsThatDifferOnlyInAMaskedAddressAreAllRetried(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for _, id := range []string{"ann", "bob", "cy"} {
		r.failWith(id, call(object{}, redact.MaskPrefix+"]", "dunning"))
	}
	r.expectPlanned("", "ann bob cy")
	r.expectSays(fmt.Sprint(r.doubts().Warnings()), "cannot tell whether", true)
}

func TestAWaitingTaskIsComparedByTheTextOfItsEvent(t *testing.T) {
	t.Parallel()
	const id = "11111111-2222-4333-8444-555555555923"
	for printed, c := range map[string]struct {
		failed  []any
		planned string
		warns   bool
	}{
		`(920, Decimal('12.50'))`:                        {[]any{920, "12.50"}, "other", false},
		`(920, Decimal('12.5'))`:                         {[]any{920, "12.50"}, "other", false},
		`(921, Decimal('12.50'))`:                        {[]any{920, "12.50"}, "failed other", false},
		`(UUID('` + id + `'), 1250)`:                     {[]any{id, 1250}, "other", false},
		`(922, {'due': datetime.date(2027, 1, 3)})`:      {[]any{922, object{"due": "2027-01-03"}}, "other", false},
		`(9, datetime.datetime(2027, 1, 3, 8, 0, 5, 7))`: {[]any{9, "2027-01-03T08:00:05.000007"}, "other", false},
		`(9, datetime.datetime(2027, 1, 3, 8, 0, tzinfo=zoneinfo.ZoneInfo(key='UTC')))`: {
			[]any{9, "2027-01-03T08:00:00+00:00"}, "other", false},
		`(9, <Plan.GOLD: 2>)`: {[]any{9, 2}, "failed other", true},
	} {
		t.Run(printed, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.failWith("failed", call(object{}, c.failed...))
			r.failWith("other", order(1))
			r.failWith("queued", order(2))
			r.exec(`UPDATE tasks SET state = 'pending', finished_at = NULL, args = json_quote(?) WHERE task_id = 'queued'`, printed)
			r.expectPlanned("", c.planned)
			r.expectSays(fmt.Sprint(r.doubts().Warnings()), "cannot tell whether", c.warns)
		})
	}
}

func TestADoubleClickWhoseFirstTaskSucceededIsNotRetried(t *testing.T) {
	t.Parallel()
	for ended, planned := range map[time.Duration]string{3 * time.Second: "", -2 * time.Second: "", -time.Hour: "second"} {
		r := newRig(t)
		r.failWith("first", order(401))
		r.failWith("second", order(401))
		r.exec(`UPDATE tasks SET state = 'success', finished_at = ? WHERE task_id = 'first'`, r.clock.Now().Add(ended))
		r.expectPlanned("", planned)
	}
}

func TestACancelOfOneSendOfAnOrderHoldsTheOther(t *testing.T) {
	t.Parallel()
	for _, cancelled := range []string{"first", "second"} {
		r := newRig(t)
		r.failWith("first", order(301))
		r.failWith("second", order(301))
		r.failWith("other", order(302))
		r.exec(`UPDATE agents SET capabilities = '{"celery":["retry_task","retry_by_reference_v1","cancel_task"]}'`)
		r.cancelTask(cancelled)
		r.expectPlanned("", "other")
	}
}

func TestAResendStillCountsAfterARetryHasFailed(t *testing.T) {
	t.Parallel()
	for _, again := range []object{order(307), call(object{"order": 307})} {
		r := newRig(t)
		r.failWith("failed", order(307))
		r.failWith("other", order(308))
		r.clock.Advance(time.Hour)
		r.failWith("again", again)
		r.exec(`UPDATE tasks SET state = 'success' WHERE task_id = 'again'`)
		r.clock.Advance(time.Hour)
		r.retryAs("failed", "retry")
		r.failWith("retry", order(307))
		r.expectPlanned("", "other")
	}
}

func TestAPreviewWarnsOfWaitingTasksThatItCannotSee(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.failWith("failed", order(601))
	for _, waiting := range []int{13, 0} {
		r.depth(waiting)
		r.expectSays(fmt.Sprint(r.doubts().Warnings()), "tasks that Signalbox has not seen yet", waiting > 0)
	}
}

func TestABulkRetrySkipsWhatWasSentAgainByKeywordWhileItWaited(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.failWith("v38", order(38))
	r.failWith("v39", order(39))
	testkit.Must(r.requestBulk(""))
	r.clock.Advance(time.Second)
	r.failWith("again", call(object{"order": 39}))
	r.exec(`UPDATE tasks SET state = 'success' WHERE task_id = 'again'`)
	r.supply()
	r.expectSays(string(r.claim(1)[0].Payload), "v38", true)
}

func (r *rig) riskOf(id string) retry.State {
	r.t.Helper()
	var status retry.Status
	r.update(func(tx *store.Tx) (err error) {
		status, err = retry.Target{ProjectNo: r.project.No, Engine: "celery", TaskID: id}.FullStatus(tx, 0)
		return err
	})
	return status.Risk()
}
