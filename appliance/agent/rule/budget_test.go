package rule

import (
	"testing"
	"time"
)

func TestRetriesBeyondTheBudgetWaitForIt(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("budget_per_hour", 2, "backoff", "1s", "channels", toOps)
	r.fail("a", "b", "c", "d", "e")
	r.pass(time.Second)
	for _, want := range []int{2, 2, 1, 0} {
		for _, c := range r.claim(want) {
			r.answer(c, c.ID.String())
			r.report(r.event("task.succeeded", c.ID.String(), object{}))
		}
		r.pass(59 * time.Minute)
		r.claim(0)
		r.pass(time.Minute)
	}
	if n := r.count(`SELECT count(*) FROM automation_runs WHERE state = 'helped'`); n != 5 {
		t.Errorf("the runs are %q", r.runs())
	}
}

func TestOnlySoManyRetriesWaitForTheBudget(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	made := r.rule("budget_per_hour", 2, "backoff", "1s", "channels", toOps)
	r.exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?5)
		INSERT INTO automation_runs (id, project_no, rule_no, rule_name, action, engine, subject, target, depth, step, repeats, reason, state,
		outcome, created_at, due_at) SELECT randomblob(16), ?1, ?2, 'r', 'retry', 'rq', '', i, 0, 0, 0, '', 'waiting', '', ?3, ?4 FROM n`,
		r.project.No, made.No, start.Add(-2*time.Hour), start.Add(time.Hour), maxQueuedRetries)
	r.fail("a", "b", "c", "d")
	r.pass(time.Second)
	r.claim(2)
	r.expectTold("automation rule r has spent its budget")
	if n := r.count(`SELECT sum(repeats) FROM automation_runs`); n != 2 {
		t.Errorf("%d failures were left out, want 2", n)
	}
}
