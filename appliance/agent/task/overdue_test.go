package task_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

func (r *streamRig) wantOverdue(when string, want int) {
	r.t.Helper()
	testkit.NoError(r.t, r.db.View(r.t.Context(), func(tx store.Reader) error {
		s, _, err := task.OverdueSince(tx, 1, ingestStart)
		r.want(when, fmt.Sprint(s.Tasks), fmt.Sprint(want))
		return err
	}))
	if summary := r.summary("held"); strings.Contains(summary, "It is overdue") != (want > 0) {
		r.t.Errorf("%s: explained with %q", when, summary)
	}
}

// restarts starts a new process under the worker's name.
func (p *heardWorker) restarts() *heardWorker {
	p.r.run(4 * time.Second)
	next := &heardWorker{r: p.r, name: p.name, pid: p.pid + 1}
	p.r.alive = append(p.r.alive, next)
	next.says(celeryevent.WorkerOnline)
	return next
}

func TestTasksThatRedisKeepsForAWorkerThatHasEnded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		then       func(w *heardWorker)
		isReturned bool
		want       int
	}{
		"killed and restarted":       {then: func(w *heardWorker) { w.dies(); w.restarts() }, want: 1},
		"its successor is busy":      {then: func(w *heardWorker) { w.dies(); w.restarts().starts("long") }, want: 1},
		"replaced by another name":   {then: func(w *heardWorker) { w.dies(); w.r.worker("next") }, want: 1},
		"killed during its shutdown": {then: func(w *heardWorker) { w.shutsDown(); w.restarts() }, want: 1},
		"restarted in a gap":         {then: func(w *heardWorker) { w.r.interrupt(); w.dies(); w.restarts(); w.r.resume() }, want: 1},
		"it lost its broker":         {then: func(w *heardWorker) { w.runs("other"); w.r.interrupt(); w.r.run(4 * time.Second); w.r.resume() }, want: 1},
		"it is a retry": {want: 1, then: func(w *heardWorker) {
			w.reports("started", "held")
			w.reports("received", "held")
			w.reports("retried", "held")
			w.dies()
			w.restarts()
		}},
		"a rate limit holds it back": {then: func(w *heardWorker) { w.runs("other") }},
		"a warm shutdown goes on":    {then: func(w *heardWorker) { w.starts("long"); w.shutsDown(); w.restarts() }},
		"a clean deploy": {then: func(w *heardWorker) {
			w.shutsDown()
			next := w.restarts()
			next.starts("long")
			next.reports("received", "held")
		}},
		"a clean deploy returns it to a backlog": {isReturned: true, then: func(w *heardWorker) { w.shutsDown(); w.restarts() }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newStreamRig(t)
			w := r.worker("w")
			r.run(2 * time.Minute)
			r.sends("held", "celery")
			w.reports("received", "held")
			r.run(4 * time.Second)
			c.then(w)
			read := func() task.Consumption {
				r.counted("celery", 1, 1)
				if c.isReturned {
					return task.Consumption{Reserved: []task.ReservedTask{{TaskID: "other", Queue: "celery"}}}
				}
				return task.Consumption{Reserved: []task.ReservedTask{{TaskID: "held", Queue: "celery"}}}
			}
			r.runReading(5*time.Minute, read)
			r.wantOverdue("after five minutes", c.want)

			r.worker("later").reports("received", "held")
			r.runReading(3*time.Minute, read)
			r.wantOverdue("after its redelivery", 0)
		})
	}
}
