package rule

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/broker"
)

// counted stores a count of a queue, as the server's read of the broker does.
func (r *rig) counted(queue string, waiting int) {
	r.exec(`INSERT INTO queues (id, project_no, engine, name, pending_count, counted_at, last_seen_at, created_at)
VALUES (randomblob(16), ?1, 'celery', ?2, ?3, ?4, ?4, ?4) ON CONFLICT (project_no, engine, name) DO UPDATE SET pending_count = ?3, counted_at = ?4`,
		r.project.No, queue, waiting, r.clock.Now())
}

// passCounting lets the time pass while the queues keep their depths.
func (r *rig) passCounting(d time.Duration, depths map[string]int) {
	r.t.Helper()
	for end := r.clock.Now().Add(d); r.clock.Now().Before(end); {
		for queue, waiting := range depths {
			r.counted(queue, waiting)
		}
		r.pass(broker.Interval)
	}
}

// orderIn is an order in that queue; "" if its events do not name the queue.
func orderIn(queue string, n int) object {
	data := order(n)
	data["task_name"] = "pay"
	if queue != "" {
		data["queue"] = queue
	}
	return data
}

func (r *rig) take(queue string, n int) {
	r.t.Helper()
	r.report(r.event("task.received", fmt.Sprint("taken-", queue, n), orderIn(queue, n)))
}

func TestARuleWaitsForAResendThatIsUnreportedInTheQueue(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{"orders", ""} {
		r := newRig(t)
		r.rule("backoff", "30s")
		r.failWith("failed", orderIn(queue, 8000))
		r.passCounting(5*time.Minute, map[string]int{"orders": 2})
		r.claim(0)
		r.expect("waiting: waiting to see 2 unreported tasks in its queue, since one may be the same work")

		r.take(queue, 1)
		r.take(queue, 8000)
		r.passCounting(5*time.Minute, map[string]int{"orders": 0})
		r.claim(0)
		r.expect("skipped: a later task has the same name and arguments")
	}
}

func TestARuleRetriesBehindAQueueThatIsNeverEmpty(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "30s")
	depths := map[string]int{"orders": 2, "mail": 50}
	r.failWith("failed", orderIn("orders", 8000))
	r.take("orders", 1)
	r.passCounting(time.Minute, depths)
	r.take("orders", 2)
	for n := range 5 {
		r.take("mail", n)
	}
	r.passCounting(time.Minute, depths)
	r.claim(0)

	r.take("orders", 3)
	r.restart()
	r.passCounting(40*time.Second, depths)
	r.claim(1)
}

func TestWhichBacklogDelaysARetry(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		failed       object
		workerServes string
		pending      int // tasks that were reported when they were sent
		retries      int
	}{
		"its own queue":               {failed: orderIn("mail", 7)},
		"another queue":               {failed: orderIn("orders", 7), retries: 1},
		"any queue, if none is named": {failed: orderIn("", 7)},
		"a queue of its worker":       {failed: orderIn("", 7), workerServes: `["mail","orders"]`},
		"no queue of its worker":      {failed: orderIn("", 7), workerServes: `["orders"]`, retries: 1},
		"one that is reported":        {failed: orderIn("mail", 7), pending: 2, retries: 1},
		"one that is partly reported": {failed: orderIn("mail", 7), pending: 1},
		"arguments without an id":     {failed: object{"queue": "mail", "args": []bool{true}}, retries: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.rule("backoff", "30s")
			r.failWith("failed", c.failed)
			if c.workerServes != "" {
				r.exec(`UPDATE workers SET queues = ?`, c.workerServes)
			}
			for n := range c.pending {
				r.report(r.event("task.sent", fmt.Sprint("sent-", n), orderIn("mail", 100+n)))
			}
			r.passCounting(50*time.Second, map[string]int{"orders": 0, "mail": 2})
			r.claim(c.retries)
		})
	}
}

func TestARuleDoesNotTrustACountFromBeforeItsRetryWasDue(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "5s")
	r.counted("orders", 0)
	r.failWith("failed", orderIn("orders", 8000))
	r.pass(broker.Interval)
	r.claim(0)
	r.counted("orders", 0)
	r.pass(eventLag)
	r.claim(1)
}

func TestAStuckQueueEndsInAFewNotifications(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule("backoff", "30s", "channels", toOps)
	const failures = 8
	for n := range failures {
		r.failWith(fmt.Sprint("failed-", n), orderIn("orders", 8000+n))
	}
	r.passCounting(patience-time.Minute, map[string]int{"orders": 2})
	r.expectTold()
	r.passCounting(longestPoll+2*time.Minute, map[string]int{"orders": 2})
	r.claim(0)
	const title = "automation rule r has stopped trying for pay"
	r.expectTold(title, title, title)
	if runs := strings.Join(r.runs(), "\n"); strings.Count(runs, "skipped: its queue still holds tasks") != failures {
		t.Errorf("runs:\n%s", runs)
	}
}

func TestANewRetryRuleWarnsOfWhatItCannotNoticeOrReport(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("rq:a")
	warnings := fmt.Sprint(r.rule().Warnings)
	r.expectSays(warnings, unknownResend, true)
	r.expectSays(warnings, noChannel, true)
	r.expectSays(fmt.Sprint(r.rule("name", "other", "channels", toOps).Warnings), noChannel, false)
}
