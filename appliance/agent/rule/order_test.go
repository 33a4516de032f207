package rule

import (
	"testing"
	"time"

	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
)

// The agent in each Celery worker hears of all workers' tasks and dates them by its own clock.
func TestAnEchoOfAFailureDoesNotStopItsRetry(t *testing.T) {
	t.Parallel()
	for _, skew := range []time.Duration{time.Second, -time.Second} {
		r := newRig(t)
		r.rule("backoff", "30s")
		r.report(r.event("task.received", "t1", object{"task_name": "mail.send"}))
		for i, process := range []string{"one", "another"} {
			r.process = process
			for _, kind := range []string{"task.started", "task.failed"} {
				e := r.event(kind, "t1", object{"worker": "celery@a"})
				e["occurred_at"] = rawjson.FormatTime(start.Add(time.Duration(i) * skew))
				r.report(e)
			}
		}
		r.pass(30 * time.Second)
		r.answer(r.claim(1)[0], "t2")
		if runs := r.runs(); len(runs) != 1 {
			t.Errorf("skew %v: runs %q", skew, runs)
		}
		if err := r.retryByHand("t1"); !fault.Is(err, fault.Conflict) {
			t.Errorf("skew %v: a person's retry after the rule's: %v", skew, err)
		}
		r.fail("new")
		started := testkit.Must(r.bulk.Start(t.Context(), admin, bulkretry.Request{ProjectNo: r.project.No, ProjectID: r.project.ID, Max: 10,
			Filter: bulkretry.Filter{Engine: "celery", State: task.Failure, TaskIDs: []string{"t1", "new"}}}))
		if n := started.BulkRetry.Total; n != 1 {
			t.Errorf("skew %v: a bulk retry takes %d tasks, want the new one alone", skew, n)
		}
	}
}

func TestTwoFailuresUnderOneIDAreRetriedOnce(t *testing.T) {
	t.Parallel()
	const apart = 20 * time.Second
	for id, want := range map[string][]string{
		"celery:t1": {"acting: issued retry 1 of 3", "skipped: somebody else has retried it"},
		"rq:t1":     {"skipped: the task has failed again since", "acting: issued retry 1 of 3"},
	} {
		r := newRig(t)
		r.rule("backoff", "30s")
		r.fail(id)
		r.pass(apart)
		r.fail(id)
		r.pass(30*time.Second - apart)
		r.pass(apart)
		r.claim(1)
		r.expect(want...)
	}
}

func TestAFailureNamedLateCountsUnderItsName(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("action", Tell, "channels", toOps, "failures", 2)
	r.fail("t1")
	late := r.failure("t2", "mail.send", "mail", "smtplib.SMTPError", "421 Try Again")
	r.report(late[1:]...)
	r.pass(0)
	r.expectTold()
	r.report(late[0])
	r.pass(0)
	if len(r.told) != 1 {
		t.Errorf("told %q", r.told)
	}
}
