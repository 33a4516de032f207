package rule

import (
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
)

// loseTask kills the worker of the task t, and returns a request to retry the lost tasks.
func loseTask(t *testing.T, prepare func(*workerProcess)) (*celery, bulkretry.Request) {
	c := newCelery(newRig(t), "started")
	w := c.boot("w@a")
	c.begin(w, "t")
	prepare(w)
	c.run(10 * time.Second)
	c.restartAfter(w, agent.EndConnectionLost)
	c.run(150 * time.Second)
	q := c.bulkRequest("celery:t")
	q.Filter.State = task.Lost
	return c, q
}

func TestBulkRetrySkipsALostTaskThatTheBrokerDeliversAgain(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		prepare func(*workerProcess)
		skipped int
	}{
		"acknowledged early":      {func(*workerProcess) {}, 0},
		"acks_late in the worker": {func(w *workerProcess) { w.acksLate = true }, 1},
		"acks_late in the task":   {func(w *workerProcess) { w.active[0]["acknowledged"] = false }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, q := loseTask(t, tc.prepare)
			q.DryRun = true
			p := testkit.Must(c.bulk.Start(t.Context(), admin, q)).Plan
			if p.Count != 1-tc.skipped || p.Skipped.Count() != tc.skipped {
				t.Errorf("it takes %d and skips %q", p.Count, p.Skipped)
			}
			c.expectSays(p.Skipped.String(), "acks_late", tc.skipped > 0)

			q.DryRun, q.SkipUnconfirmed = false, new(false)
			testkit.Must(c.bulk.Start(t.Context(), admin, q))
			c.supply()
			c.run(10 * time.Second)
			if len(c.retries) != 1 {
				t.Errorf("%d retries when asked to include such tasks", len(c.retries))
			}
		})
	}
}

func TestBulkRetrySkipsATaskWhoseAcksLateShowsWhileItWaits(t *testing.T) {
	t.Parallel()
	c, q := loseTask(t, func(*workerProcess) {})
	testkit.Must(c.bulk.Start(t.Context(), admin, q))
	c.exec(`UPDATE tasks SET ack_mode = 2`)
	c.supply()
	c.run(10 * time.Second)
	if len(c.retries) != 0 {
		t.Errorf("%d retries", len(c.retries))
	}
}
