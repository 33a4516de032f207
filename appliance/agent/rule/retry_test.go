package rule

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/tasktest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/fault"
	"signalbox/store/storetest"
)

func TestChainOfRetriesBacksOffAndEnds(t *testing.T) {
	t.Parallel()
	for _, answerLast := range []bool{false, true} { // a retry may fail before its agent has said that it is one
		r := newRig(t)
		r.rule("backoff", "10s", "channels", []string{"ops"})
		r.rule("name", "twin")
		r.fail("t0")
		for i, wait := range []time.Duration{10 * time.Second, 20 * time.Second, 40 * time.Second} {
			r.pass(wait - time.Second)
			r.claim(0)
			r.restart()
			r.pass(time.Second)
			c, next := r.claim(1)[0], fmt.Sprint("t", i+1)
			if *c.TargetID != fmt.Sprint("celery:t", i) {
				t.Fatalf("retry %d is of %s", i+1, *c.TargetID)
			}
			if answerLast {
				r.fail(next)
				r.pass(0)
				r.answer(c, next)
			} else {
				r.answer(c, next)
				r.fail(next)
			}
		}
		r.pass(10 * time.Minute)
		r.claim(0)
		r.expect("no_help: retry 1 of 3, task t1, failed", "no_help: retry 2 of 3, task t2, failed", "no_help: retry 3 of 3, task t3, failed",
			"skipped: rules have retried it 3 times already")
		r.expectTold("automation rule r has stopped trying for mail.send")

		// A person's retry of the last does not start the count anew.
		if err := r.retryByHand("t3"); err != nil {
			t.Fatal(err)
		}
		r.answer(r.claim(1)[0], "t4")
		r.fail("t4")
		r.pass(10 * time.Minute)
		r.claim(0)
	}
}

func TestRetryThatKeepsTheID(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("times", 2)
	for range 2 {
		r.fail("rq:j")
		r.pass(time.Minute)
		r.answer(r.claim(1)[0], "j")
		r.pass(2 * time.Second)
	}
	r.fail("rq:j")
	r.pass(time.Minute)
	r.claim(0)
	r.expect("no_help: retry 1 of 2 failed", "no_help: retry 2 of 2 failed", "skipped: rules have retried it 2 times already")
}

func TestJobWithAFixedIDIsCountedAnewEachTimeItIsQueued(t *testing.T) {
	t.Parallel()
	t.Run("rows", func(t *testing.T) { queueFixedID(t, func(*rig) {}) })
	t.Run("packed", func(t *testing.T) { queueFixedID(t, func(r *rig) { tasktest.PackAll(t, r.db, r.clock.Now()) }) })
}

func queueFixedID(t *testing.T, meanwhile func(*rig)) {
	r := newRig(t)
	r.rule("times", 1)
	r.clock.Advance(600 * time.Millisecond) // a task keeps the fraction, its events do not
	retried := func() {
		t.Helper()
		meanwhile(r)
		r.fail("rq:j")
		r.pass(time.Minute)
		r.answer(r.claim(1)[0], "j")
		r.pass(time.Second)
	}
	leftAlone := func() {
		t.Helper()
		r.report(r.event("task.started", "rq:j", object{})) // twice
		meanwhile(r)
		r.fail("rq:j")
		r.pass(time.Minute)
		r.claim(0)
	}
	retried()
	r.report(r.event("task.started", "rq:j", object{}), r.event("task.succeeded", "rq:j", object{}))
	r.pass(time.Hour)
	retried()
	leftAlone()
	testkit.Must(r.o.Commands.Issue(t.Context(), admin, command.IssueRequest{ProjectNo: r.project.No, AgentID: r.worker.ID, Action: "retry_task",
		Payload: []byte(`{"engine":"rq","task_id":"j"}`)}))
	r.answer(r.claim(1)[0], "j")
	r.pass(time.Second)
	leftAlone()
	retried()
	const spent = "skipped: rules have retried it 1 time already"
	r.expect("helped: retry 1 of 1 succeeded", "no_help: retry 1 of 1 failed", spent, spent, "acting: retry 1 of 1 is queued")
	if got, n := strings.Join(slices.Sorted(slices.Values(r.ended)), ", "), testkit.Must(r.Counts(t.Context())); got != "retry helped, retry no_help, retry skipped, retry skipped" || n != (Counts{Open: 1}) {
		t.Errorf("counted %s, %+v", got, n)
	}
}

// The answers are those of z4j-dramatiq.
func TestChainEndsWhenTheAgentCallsTheNewTaskTaskID(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("times", 2)
	for i := range 2 {
		r.fail(fmt.Sprint("rq:j", i))
		r.pass(time.Minute)
		r.send(task.FrameCommandResult, r.claim(1)[0].ID.String(), object{"status": "success",
			"result": object{"task_id": fmt.Sprint("j", i+1), "queue": "mail", "previous_task_id": fmt.Sprint("j", i)}})
	}
	r.fail("rq:j2")
	r.pass(time.Minute)
	r.claim(0)
	r.expect("no_help: retry 1 of 2, task j1, failed", "no_help: retry 2 of 2, task j2, failed", "skipped: rules have retried it 2 times already")
}

func TestFloodOfSkippedRunsSpendsTheBudget(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	made := r.rule("budget_per_hour", 2)
	r.exec(`WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < ?4)
		INSERT INTO automation_runs (id, project_no, rule_no, rule_name, action, engine, subject, target, depth, step, repeats, reason, state,
		outcome, created_at, ended_at) SELECT randomblob(16), ?1, ?2, 'r', 'retry', 'rq', '', i, 0, 0, 0, '', 'skipped', '', ?3, ?3 FROM n`,
		r.project.No, made.No, start, freeSkips+maxQueuedRetries)
	r.fail("t0", "t1", "t2")
	r.pass(time.Minute)
	r.claim(1)
}

func TestRetryWithoutAnAnswerStillCounts(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("times", 1, "backoff", "1s")
	r.fail("t0")
	r.pass(time.Second)
	r.claim(1)
	r.fail("t1")
	r.pass(2 * time.Minute)
	r.claim(0)
	testkit.Must(r.o.Commands.SweepTimeouts(t.Context()))
	r.pass(time.Minute)
	r.expect("failed: the agent did not respond to its command in time", "skipped: rules have retried it 1 time already")
}

func TestIndeterminateRetryStillCounts(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("times", 1, "backoff", "1s")
	r.fail("t0")
	r.pass(time.Second)
	r.send(task.FrameCommandResult, r.claim(1)[0].ID.String(), object{"status": "failed", "error": "slow", "result": object{"indeterminate": true}})
	r.fail("t1")
	r.pass(time.Minute)
	r.expect("failed: the retry is unconfirmed and may have run: slow", "skipped: rules have retried it 1 time already")
}

func TestRetryThatHelpsIsExplainedAndAudited(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("recorded_arguments", true)
	r.away = true
	r.fail("t0")
	r.pass(time.Minute)
	r.expect("waiting: waiting for an agent: agent web-1 has no session")
	r.away = false
	r.pass(lookAgain)
	r.refuse(r.claim(1)[0], "the Celery result backend did not store the original arguments")
	r.pass(0)
	c := r.claim(1)[0]
	if !strings.Contains(string(c.Payload), `"override_args":[true]`) {
		t.Errorf("the second command is %s", c.Payload)
	}
	r.answer(c, "t1")
	r.pass(time.Second)
	r.report(r.event("task.succeeded", "t1", object{}))
	r.pass(time.Second)
	r.expect("helped: retry 1 of 3, task t1, succeeded")

	const reason = "task mail.send (t0) failed with smtplib.SMTPError"
	said := strings.Join(testkit.Must(r.o.Commands.Explain(t.Context(), r.project.No, c.ID)).Sentences.Texts(), " ")
	if !strings.Contains(said, "issued by automation rule r, with the permissions of local,") || !strings.Contains(said, reason) {
		t.Errorf("explain says: %s", said)
	}
	if n := r.count(`SELECT count(*) FROM audit_log WHERE action IN ('rule.run.acted', 'rule.run.helped') AND metadata ->> 'reason' = ?`, reason); n != 3 {
		t.Errorf("%d audit rows with the reason, want one for each command and one for the end", n)
	}
	r.clock.Advance(time.Hour)
	if n, _, err := Prune(t.Context(), r.db, r.clock.Now()); n != 1 || err != nil || r.count(`SELECT count(*) FROM automation_commands`) != 0 {
		t.Errorf("retention removed %d runs: %v", n, err)
	}
}

func TestOneFailureIsRetriedOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule()
	bulk := func(ids ...string) (bulkretry.Started, error) {
		return r.bulk.Start(t.Context(), admin, bulkretry.Request{ProjectNo: r.project.No, ProjectID: r.project.ID, Max: 10,
			Filter: bulkretry.Filter{Engine: "celery", State: task.Failure, TaskIDs: ids}})
	}
	r.fail("person", "bulk", "rq:engine", "recovered", "rule")
	r.pass(time.Second)
	if err := r.retryByHand("person"); err != nil {
		t.Fatal(err)
	}
	r.answer(r.claim(1)[0], "p2")
	testkit.Must(bulk("bulk"))
	r.report(r.event("task.started", "rq:engine", object{}), r.event("task.succeeded", "recovered", object{}))
	r.pass(time.Minute)
	r.expect("skipped: somebody else has retried it", "skipped: somebody else has retried it", "skipped: its engine is running it again",
		"skipped: the task's state is success by now", "acting: issued retry 1 of 3")

	// Nor does anybody follow the rule.
	if err := r.retryByHand("rule"); !fault.Is(err, fault.Conflict) {
		t.Errorf("a person's retry after the rule's: %v", err)
	}
	r.fail("new")
	if b := testkit.Must(bulk("rule", "new")).BulkRetry; b.Total != 1 {
		t.Errorf("a bulk retry takes %d tasks, want the new one alone", b.Total)
	}

	// A second report of one failure, with another time, is no new failure.
	r.answer(r.claim(1)[0], "r2")
	r.clock.Advance(time.Second)
	r.report(r.event("task.failed", "rule", object{"exception": "smtplib.SMTPError"}))
	r.pass(10 * time.Minute)
	r.claim(0)
}

// TestDeathAtEveryCommit lets each commit of a retry fail, before and after it is durable, and starts the server anew.
func TestDeathAtEveryCommit(t *testing.T) {
	needs.TimeUnlessRace(t)
	t.Parallel()
	for _, option := range []func(*storetest.Failpoint) storetest.Option{storetest.WithBeforeCommit, storetest.WithAfterCommit} {
		var point storetest.Failpoint
		r := newRig(t, option(&point))
		r.rule()
		r.fail("t0")
		die := func() {
			point.Arm(errors.New("killed"), 1)
			if _, err := r.carryOn(t.Context()); err == nil {
				t.Fatal("nothing was written")
			}
			r.restart()
			r.pass(0)
		}
		die() // the count
		r.clock.Advance(time.Minute)
		die() // the command
		r.answer(r.claim(1)[0], "t1")
		r.report(r.event("task.succeeded", "t1", object{}))
		die() // the end
		r.expect("helped: retry 1 of 3, task t1, succeeded")
		if n := r.count(`SELECT count(*) FROM audit_log WHERE action LIKE 'rule.run.%'`); n != 2 {
			t.Errorf("%d audit rows, want 2", n)
		}
	}
}
