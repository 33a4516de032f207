package task_test

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

func (r *streamRig) wantUnstarted(when, want string) {
	r.t.Helper()
	testkit.NoError(r.t, r.db.View(r.t.Context(), func(tx store.Reader) error {
		s, err := task.UnretriedLost(tx, 1, task.Unknown, ingestStart)
		r.want(when, fmt.Sprint(s.Tasks), want)
		return err
	}))
}

func TestTasksThatTheBrokerLosesInAGapMayNotHaveRun(t *testing.T) {
	r := newStreamRig(t)
	w := r.worker("w")
	w.starts("ran")
	r.sends("purged", "other")
	r.counted("other", 0, 0)
	r.run(2 * time.Minute)
	r.wantUnstarted("without a gap", "1")

	r.sends("waited", "celery")
	later := taskEvent("sent", "due later", "producer")
	later.Queue, later.ETA = "celery", r.clock.Now().Add(2*time.Minute).Format(time.RFC3339)
	r.hear(later)
	r.interrupt()
	w.finishes("ran")
	r.run(time.Minute)
	r.resume()
	r.counted("celery", 0, 0)
	r.run(5 * time.Minute)

	r.wantTasks("states", "due later unknown | purged unknown | ran unknown | waited unknown")
	r.wantUnstarted("after the gap", "3")
	r.wantAlerts("no rule is run", "")
	r.want("never started", r.summary("waited"), "It was never seen starting, so it may not have run at all.")
	r.want("started", r.summary("ran"), "Its outcome is unknown: it may have ended while Signalbox was not listening to Celery's events.")
}

func (r *streamRig) wantLosses(when string, want int) {
	r.t.Helper()
	testkit.NoError(r.t, r.db.View(r.t.Context(), func(tx store.Reader) error {
		losses, err := task.BrokerLosses(tx, 1, ingestStart)
		r.want(when, fmt.Sprint(len(losses)), fmt.Sprint(want))
		return err
	}))
}

func (r *streamRig) sendsForLater(taskID string, countdown time.Duration) {
	e := taskEvent("sent", taskID, "producer")
	e.Queue = "celery"
	e.ETA = r.clock.Now().Add(countdown).Format(time.RFC3339)
	r.hear(e)
}

func (p *heardWorker) runs(taskIDs ...string) {
	for _, id := range taskIDs {
		p.starts(id)
		p.finishes(id)
	}
}

// gap lets the worker run some tasks unheard. Afterwards the queue holds so many for two minutes.
func (p *heardWorker) gap(waiting int, taskIDs ...string) {
	p.r.run(2 * time.Second)
	p.r.interrupt()
	p.runs(taskIDs...)
	p.r.run(4 * time.Second)
	p.r.resume()
	p.r.counted("celery", waiting, 0)
	p.r.run(2 * time.Minute)
}

func TestOnlyTasksThatNoWorkerHasStartedAreALoss(t *testing.T) {
	for name, c := range map[string]struct {
		play func(r *streamRig, w *heardWorker)
		want int
	}{
		"both are gone":         {func(_ *streamRig, w *heardWorker) { w.gap(0) }, 1},
		"one ran, one is gone":  {func(_ *streamRig, w *heardWorker) { w.gap(0, "a") }, 1},
		"both ran in the gap":   {func(_ *streamRig, w *heardWorker) { w.gap(0, "a", "b") }, 0},
		"both are in the queue": {func(_ *streamRig, w *heardWorker) { w.gap(2) }, 0},
		"a backlog drains over two gaps": {func(_ *streamRig, w *heardWorker) {
			w.gap(1, "a")
			w.gap(1)
			w.runs("b")
			w.r.counted("celery", 0, 0)
		}, 0},
		"a countdown outlasts the gap": {func(r *streamRig, w *heardWorker) {
			r.sendsForLater("c", 4*time.Minute)
			w.gap(0, "a", "b")
			r.run(2 * time.Minute)
			w.runs("c")
		}, 0},
		"a countdown of the same loss is missed after another gap": {func(r *streamRig, w *heardWorker) {
			r.sendsForLater("c", 4*time.Minute)
			w.gap(0)
			w.gap(0)
		}, 1},
		"a busy worker holds them, and the broker does not count those": {func(r *streamRig, w *heardWorker) {
			r.hear(taskEvent("received", "a", w.name))
			r.hear(taskEvent("received", "b", w.name))
			w.gap(2)
			r.exec(`UPDATE queues SET pending_count = 0, reserved_count = NULL`)
		}, 0},
		"two losses": {func(r *streamRig, w *heardWorker) {
			w.gap(0)
			r.sends("c", "celery")
			w.gap(0)
		}, 2},
		"the starts of an earlier gap hide no later loss": {func(r *streamRig, w *heardWorker) {
			w.gap(0, "a", "b", "x", "y")
			r.sends("c", "celery")
			w.gap(0)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newStreamRig(t)
			w := r.worker("w")
			w.runs("earlier 1", "earlier 2", "earlier 3")
			r.sends("a", "celery")
			r.sends("b", "celery")
			c.play(r, w)
			r.run(3 * time.Minute)
			r.wantLosses("losses", c.want)
		})
	}
}

func TestTasksThatAWorkerHeldCanBeLostWithTheBroker(t *testing.T) {
	const prefetched, countdown = 0, 4 * time.Minute
	for name, c := range map[string]struct {
		byStream, byAgent bool
		wait              time.Duration
		counts            string // of the queue after the gap
		want              int
	}{
		"prefetched, with an agent":         {true, true, prefetched, "reserved_count = 0", 1},
		"a countdown, with an agent":        {true, true, countdown, "reserved_count = 0", 1},
		"a countdown, without an agent":     {true, false, countdown, "reserved_count = 0", 1},
		"only the agent has reported it":    {false, true, prefetched, "scheduled_count = 0", 1},
		"it may be one that is not due":     {false, true, prefetched, "scheduled_count = 1", 0},
		"others are not due":                {true, true, prefetched, "scheduled_count = 1", 1},
		"it is not due":                     {true, true, time.Hour, "reserved_count = 0", 0},
		"the worker still holds it":         {true, true, prefetched, "reserved_count = 1", 0},
		"the broker does not count those":   {true, true, prefetched, "reserved_count = NULL", 0},
		"nor a countdown, without an agent": {true, false, countdown, "reserved_count = NULL", 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newStreamRig(t)
			w := r.worker("w")
			w.runs("earlier")
			if c.byStream {
				e := taskEvent("received", "held", w.name)
				e.ETA = r.clock.Now().Add(c.wait).Format(time.RFC3339)
				r.sends("held", "celery")
				r.hear(e)
			}
			if c.byAgent {
				receipt := event("task.received", "held", r.clock.Now().Sub(ingestStart), `{"task_name":"job","queue":"celery"}`)
				r.dispatch(batch(t, receipt))
			}
			r.run(2 * time.Second)
			r.interrupt()
			r.run(4 * time.Second)
			r.resume()
			r.counted("celery", 0, 0)
			r.exec(`UPDATE queues SET ` + c.counts)
			r.run(8 * time.Minute)
			r.wantUnstarted("may not have run", fmt.Sprint(c.want))
			r.wantLosses("losses", c.want)
		})
	}
}

func TestTasksThatVanishWithoutAGapAreCountedUnlessAUserPurgedThem(t *testing.T) {
	r := newStreamRig(t)
	w := r.worker("w")
	w.starts("ran")
	r.sends("flushed", "celery")
	r.sends("purged", "other")
	r.run(time.Second)
	r.exec(`INSERT INTO commands (id, project_no, agent_no, action, target_type, payload, status, issued_at, timeout_at, completed_at)
		SELECT randomblob(16), 1, min(agent_no), 'purge_queue', 'queue', '{"queue":"other"}', 'completed', ?1, ?1, ?1 FROM agents`, r.clock.Now())
	r.counted("celery", 0, 0)
	r.counted("other", 0, 0)
	r.run(2 * time.Minute)
	r.wantTasks("states", "flushed unknown | purged unknown | ran started")
	r.wantUnstarted("counted", "1")
}
