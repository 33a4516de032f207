package rule

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// failWith lets a task fail whose receipt has the data.
func (r *rig) failWith(id string, data object) {
	data["task_name"] = "pay"
	r.report(r.event("task.received", id, data),
		r.event("task.started", id, object{"worker": "celery@a"}),
		r.event("task.failed", id, object{"exception": "ConnectionError"}))
}

func (r *rig) doubts() retry.Doubts {
	return testkit.Must(r.requestBulk(`,"dry_run":true`)).Plan.Doubts
}

func (r *rig) expiresIn(d time.Duration) object {
	return object{"expires": rawjson.FormatTime(r.clock.Now().Add(d))}
}

const skippedAsExpired = "skipped: the `expires` time that its sender set has passed"

func TestRuleDoesNotRetryAnExpiredTask(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "1m")
	r.failWith("late", r.expiresIn(30*time.Second))
	r.pass(0)
	r.pass(time.Minute)
	r.claim(0)
	r.expect(skippedAsExpired)
	r.expectSays(testkit.Must(r.requestBulk(`,"dry_run":true`)).Plan.Skipped.String(), "1 task whose `expires` time has passed", true)
	if got := testkit.Must(r.requestBulk(`,"dry_run":true,"rebuild":true`)).Plan.Doubts; got != (retry.Doubts{Expired: 1}) {
		t.Errorf("a bulk retry that insists has the doubts %+v", got)
	}
}

func TestARetryInheritsItsTasksExpiry(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "1m", "times", 3)
	r.failWith("first", r.expiresIn(90*time.Second))
	r.pass(0)
	r.pass(time.Minute)
	r.answer(r.claim(1)[0], "second")
	r.failWith("second", object{})
	r.pass(0)
	r.pass(10 * time.Minute)
	r.claim(0)
	r.expectSays(fmt.Sprint(r.runs()), skippedAsExpired, true)
}

func TestRuleReportsARetryWithChangedArguments(t *testing.T) {
	t.Parallel()
	order := func(amount int) object { return object{"args": []object{{"amount": amount}}, "kwargs": object{}} }
	r := newRig(t)
	r.rule("backoff", "1m", "times", 3, "channels", []string{"ops"})
	r.failWith("first", order(20))
	r.pass(0)
	r.pass(time.Minute)
	r.answer(r.claim(1)[0], "second")
	r.failWith("second", order(2000))
	r.pass(0)
	r.pass(10 * time.Minute)
	r.claim(0)
	r.expect("failed: retry 1 of 3, task second, got different arguments than the original",
		"skipped: it is a retry that got different arguments than the original")
	r.expectTold("automation rule r has stopped trying for pay")
}

func TestOnlyNestedArgumentsAreAtRisk(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args, kwargs any
		want         int
	}{
		"plain values":        {[]any{1, "[a]"}, object{"b": "{}"}, 0},
		"a dict":              {[]any{object{}}, object{}, 1},
		"a list by keyword":   {[]any{}, object{"ids": []int{1}}, 1},
		"plain text":          {"(1, '[REDACTED]')", "{'a': 2}", 0},
		"a dict in the text":  {"({'amount': 20},)", "{}", 1},
		"masked by the agent": {"[REDACTED]", object{}, 0},
		"not reported":        {nil, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.failWith("t", object{"args": c.args, "kwargs": c.kwargs})
			if got := r.doubts().ArgumentsAtRisk; got != c.want {
				t.Errorf("%d tasks are at risk", got)
			}
		})
	}
}

func TestKeptArgumentsCoverOnlyLaterFailures(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	start := func(pid int, keeps bool) {
		r.pass(time.Minute)
		details := fmt.Sprintf(`{"celery@a":{"active":[],"registered":[],"stats":{"pid":%d,"uptime":5,"keeps_arguments":%t}}}`, pid, keeps)
		r.send(task.FrameHeartbeat, "h", object{"last_flush_at": rawjson.FormatTime(r.clock.Now()),
			"adapter_health": object{"celery.worker_details": details}})
	}
	failAndExpect := func(id string, want int) {
		t.Helper()
		r.failWith(id, object{"args": []object{{"order": id}}})
		if got := r.doubts().ArgumentsAtRisk; got != want {
			t.Errorf("after %s, %d tasks are at risk, want %d", id, got, want)
		}
	}
	start(1, false)
	failAndExpect("without", 1)
	start(2, true)
	failAndExpect("with", 1)
	start(3, true)
	failAndExpect("restarted", 1)
	start(4, false)
	failAndExpect("rolled-back", 4)
}

func TestDryRunSaysWhatItKnowsOfExpiryAndArguments(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	notes := func() string {
		return fmt.Sprint(testkit.Must(r.DryRun(t.Context(), admin, r.project, change())).Notes)
	}
	r.failWith("order", object{"args": []object{{"amount": 20}}})
	r.expectSays(notes(), unknownExpiry, true)
	r.expectSays(notes(), "1 task had a list or dict", true)

	testkit.Must(r.router.Subscribed(t.Context(), r.project.No, r.project.ID))
	r.failWith("offer", r.expiresIn(time.Millisecond))
	r.expectSays(notes(), unknownExpiry, false)
	r.expectSays(notes(), "would not have retried 1 task whose `expires`", true)
}

func TestANewRetryRuleSaysThatItCannotSeeARevoke(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("order")
	dryRun := testkit.Must(r.DryRun(t.Context(), admin, r.project, change()))
	r.expectSays(fmt.Sprint(dryRun.Notes), unknownRevoke, true)

	made := r.rule()
	r.expectSays(fmt.Sprint(made.Warnings), unknownRevoke, true)
	shown := testkit.Must(r.Get(t.Context(), r.project.No, made.ID))
	r.expectSays(fmt.Sprint(shown.Warnings), unknownRevoke, false)
}

func TestRuleLeavesATaskWhoseExpiryWasLostInAGap(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "1m", "channels", []string{"ops"})
	known := r.expiresIn(time.Hour)
	known["task_name"] = "pay"
	r.report(r.event("task.received", "earlier", known))
	r.failWith("in-the-gap", object{})

	stream := testkit.Must(r.router.Subscribed(t.Context(), r.project.No, r.project.ID))
	receipt := celeryevent.Event{Type: celeryevent.TaskReceived, TaskID: "heard", Name: "pay", Hostname: "celery@a", At: r.clock.Now()}
	testkit.NoError(t, stream.Hear(t.Context(), []ingest.Heard{{Event: receipt, Arrived: r.clock.Now()}}))
	r.failWith("heard", object{})

	r.pass(0)
	r.pass(time.Minute)
	r.expectSays(string(r.claim(1)[0].Payload), `"heard"`, true)
	r.expectSays(fmt.Sprint(r.runs()), "the event with its `expires` time did not arrive", true)
	r.expectTold("automation rule r has stopped trying for pay")
}

// What was committed once can stay in the database's files, and in a backup.
func TestHiddenArgumentsAreNotStoredBeforeTheAgentNamesTheRetry(t *testing.T) {
	t.Parallel()
	reports := map[string]object{
		"by the agent": {"task_name": "pay", "args": []any{1, "Tr0ub4dor"}, "kwargs": object{}},
		"by events":    {"task_name": "pay", "args": "(1, 'Tr0ub4dor')", "kwargs": "{}"},
	}
	for _, argsrepr := range []string{"(%d, '***')", "(%d, <hidden>)", "order %d", "(%d,)"} {
		for source, report := range reports {
			for _, isConfirmed := range []bool{true, false} {
				t.Run(fmt.Sprint(argsrepr, " ", source, " ", isConfirmed), func(t *testing.T) {
					t.Parallel()
					r := newRig(t)
					r.failWith("old", object{"args": fmt.Sprintf(argsrepr, 1), "kwargs": "{}"})
					testkit.NoError(t, r.retryByHand("old"))
					sent := r.claim(1)[0]
					if !isConfirmed {
						testkit.NoError(t, r.db.Update(t.Context(), "time out", func(tx *store.Tx) error {
							return retry.EndRetries(tx, sent.No, retry.Unconfirmed)
						}))
					}
					r.report(r.event("task.sent", "new", report), r.event("task.received", "new", report),
						r.event("task.received", "next", object{"task_name": "pay", "args": fmt.Sprintf(argsrepr, 2), "kwargs": "{}"}),
						r.event("task.received", "other", object{"task_name": "mail", "args": "(3,)", "kwargs": "{}"}))
					if n := r.count(`SELECT count(*) FROM (SELECT args || kwargs AS stored FROM tasks UNION ALL SELECT payload FROM events)
WHERE instr(stored, 'Tr0ub4dor')`); n > 0 {
						t.Errorf("%d rows have the secret", n)
					}
					r.answer(sent, "new")
					for id, want := range map[string]string{"new": fmt.Sprintf(argsrepr, 1), "next": fmt.Sprintf(argsrepr, 2), "other": "(3,)"} {
						if r.count(`SELECT count(*) FROM tasks WHERE task_id = ? AND args ->> '$' = ?`, id, want) != 1 {
							t.Errorf("%s does not show %s", id, want)
						}
					}
				})
			}
		}
	}
}

func TestARetryOfVisibleArgumentsMasksNoOtherTask(t *testing.T) {
	t.Parallel()
	for _, args := range []any{[]int{1}, "(1,)", "(Decimal('1'),)", "('[REDACTED]', 1)", "[REDACTED]", "('" + strings.Repeat("a", 1020) + "...',)"} {
		r := newRig(t)
		r.failWith("old", object{"args": args, "kwargs": "{}"})
		testkit.NoError(t, r.retryByHand("old"))
		r.claim(1)
		r.report(r.event("task.received", "next", object{"task_name": "pay", "args": "(2,)", "kwargs": "{}"}))
		if r.count(`SELECT count(*) FROM tasks WHERE args ->> '$' = '(2,)'`) != 1 {
			t.Errorf("a retry of %.20v has masked another task", args)
		}
	}
}

func TestTheModuleReportsStepsThroughTheAgent(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.failWith("first", object{"has_steps": true})
	if err := r.retryByHand("first"); err == nil || !strings.Contains(err.Error(), "steps of a chain wait for it") {
		t.Errorf("the rebuilt retry of a chain's first task: %v", err)
	}
}

func TestARetryShowsNoMoreOfItsArgumentsThanTheOriginal(t *testing.T) {
	t.Parallel()
	exact := object{"args": []string{"Tr0ub4dor"}, "kwargs": object{"code": "Tr0ub4dor"}}
	text := object{"args": "('Tr0ub4dor',)", "kwargs": "{'code': 'Tr0ub4dor'}"}
	for name, c := range map[string]struct{ original, retry object }{
		"argsrepr, by the agent": {object{"args": "('***',)", "kwargs": "{'code': '***'}"}, exact},
		"argsrepr, by events":    {object{"args": "('***',)", "kwargs": "{'code': '***'}"}, text},
		"keep_kwargs":            {object{"args": "[REDACTED]", "kwargs": object{}}, text},
		"redact_kwargs":          {object{"args": []int{}, "kwargs": object{"code": "[REDACTED]"}}, text},
	} {
		for _, resultFirst := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", result first: ", resultFirst), func(t *testing.T) {
				t.Parallel()
				r := newRig(t)
				r.failWith("old", maps.Clone(c.original))
				testkit.NoError(t, r.retryByHand("old"))
				retry := r.claim(1)[0]
				if resultFirst {
					r.answer(retry, "new")
				}
				r.report(r.event("task.sent", "new", c.retry))
				r.report(r.event("task.received", "new", c.retry))
				if !resultFirst {
					r.answer(retry, "new")
				}
				n := r.count(`SELECT count(*) FROM (SELECT args || kwargs AS stored FROM tasks UNION ALL SELECT payload FROM events)
WHERE instr(stored, 'Tr0ub4dor')`)
				if n > 0 {
					t.Errorf("%d rows have the secret", n)
				}
			})
		}
	}
}
