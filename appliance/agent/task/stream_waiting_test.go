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
	r.wantUnstarted("without a gap", "0")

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
	r.wantUnstarted("after the gap", "2")
	r.wantAlerts("no rule is run", "")
	r.want("never started", r.summary("waited"), "It was never seen starting, so it may not have run at all.")
	r.want("started", r.summary("ran"), "Its outcome is unknown: it may have ended while Signalbox was not listening to Celery's events.")
}
