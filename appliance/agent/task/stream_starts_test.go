package task_test

import (
	"math"
	"testing"
	"time"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

// killServer leaves only what has been committed.
func (r *streamRig) killServer() {
	r.stream = nil
}

func (r *streamRig) startServer() {
	g := r.listening.g
	g.router = testkit.Must(task.NewRouter(g.db, g.cmds, g.hub, task.RouterOptions{Clock: g.clock, Backlog: g.backlog}))
	r.clock.Advance(time.Second)
	testkit.NoError(r.t, g.db.Update(r.t.Context(), "test", func(tx *store.Tx) error { return task.RestartStream(tx, 1) }))
	r.resume()
}

// forgetCounts leaves the database as an upgrade finds it.
func (r *streamRig) forgetCounts() {
	r.exec(`DELETE FROM event_stream_processes`)
	r.exec(`UPDATE event_streams SET counting_since = NULL`)
}

func (p *heardWorker) restartsAs(pid int64) {
	p.pid = pid
	p.active = 0
	p.processed = 0
	p.says(celeryevent.WorkerOnline)
}

// In each case the tasks a and b are waiting when the server is killed, and their queue is empty in the end.
func TestLossesAreFoundAcrossARestartOfTheServer(t *testing.T) {
	for name, c := range map[string]struct {
		before, down, after func(r *streamRig, w *heardWorker)
		want                int
	}{
		"both are gone":        {want: 1},
		"one ran, one is gone": {down: func(_ *streamRig, w *heardWorker) { w.runs("a") }, want: 1},
		"both ran":             {down: func(_ *streamRig, w *heardWorker) { w.runs("a", "b") }},
		"starts that were heard after the last heartbeat hide no loss": {
			before: func(_ *streamRig, w *heardWorker) { w.runs("x", "y") },
			want:   1,
		},
		"both ran, after a heartbeat that was not committed": {
			before: func(_ *streamRig, w *heardWorker) {
				w.runs("x", "y")
				w.says(celeryevent.WorkerHeartbeat)
			},
			down: func(_ *streamRig, w *heardWorker) { w.runs("a", "b") },
		},
		"the worker restarted too": {down: func(_ *streamRig, w *heardWorker) { w.restartsAs(2) }, want: 1},
		"the new process ran both": {down: func(_ *streamRig, w *heardWorker) {
			w.restartsAs(2)
			w.runs("a", "b")
		}},
		"a new process with the same pid ran both": {down: func(_ *streamRig, w *heardWorker) {
			w.restartsAs(1)
			w.runs("a", "b")
		}},
		"a new process with the same pid is heard running others": {
			down:  func(_ *streamRig, w *heardWorker) { w.restartsAs(1) },
			after: func(_ *streamRig, w *heardWorker) { w.runs("x", "y") },
			want:  1,
		},
		"nothing shows that the old process ran both": {
			down: func(_ *streamRig, w *heardWorker) {
				w.runs("a", "b")
				w.restartsAs(2)
			},
			want: 1,
		},
		"both ran, and the server is killed again before it judges them": {
			down: func(_ *streamRig, w *heardWorker) { w.runs("a", "b") },
			after: func(r *streamRig, w *heardWorker) {
				r.run(4 * time.Second)
				r.killServer()
				w.restartsAs(2)
				r.startServer()
			},
		},
		"a start accounts for only one task": {
			before: func(r *streamRig, _ *heardWorker) { r.sends("c", "other") },
			down:   func(_ *streamRig, w *heardWorker) { w.runs("a", "b") },
			after: func(r *streamRig, _ *heardWorker) {
				r.counted("celery", 0, 0)
				r.counted("other", 1, 0)
				r.run(2 * time.Minute)
				r.wantLosses("while c waits", 0)
				r.killServer()
				r.startServer()
				r.counted("other", 0, 0)
			},
			want: 1,
		},
		"the power is off for two days":   {down: func(r *streamRig, _ *heardWorker) { r.clock.Advance(48 * time.Hour) }, want: 1},
		"an upgrade has no earlier count": {down: func(r *streamRig, _ *heardWorker) { r.forgetCounts() }, want: 1},
		"an upgrade is restarted before the first heartbeat": {
			down: func(r *streamRig, _ *heardWorker) { r.forgetCounts() },
			after: func(r *streamRig, w *heardWorker) {
				w.runs("x")
				r.killServer()
				r.startServer()
			},
			want: 1,
		},
		"an upgrade hears both run": {
			down:  func(r *streamRig, _ *heardWorker) { r.forgetCounts() },
			after: func(_ *streamRig, w *heardWorker) { w.runs("a", "b") },
		},
		"an upgrade finds old leftovers": {
			before: func(r *streamRig, _ *heardWorker) { r.clock.Advance(48 * time.Hour) },
			down:   func(r *streamRig, _ *heardWorker) { r.forgetCounts() },
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newStreamRig(t)
			w := r.worker("w")
			play := func(step func(*streamRig, *heardWorker)) {
				if step != nil {
					step(r, w)
				}
			}
			w.runs("earlier 1", "earlier 2", "earlier 3")
			r.run(2 * time.Minute)
			r.sends("a", "celery")
			r.sends("b", "celery")
			play(c.before)
			r.killServer()
			play(c.down)
			r.startServer()
			play(c.after)
			r.counted("celery", 0, 0)
			r.run(3 * time.Minute)
			r.wantLosses("losses", c.want)
		})
	}
}

func TestIdleWorkersCauseNoWritesOfTheirCounts(t *testing.T) {
	r := newStreamRig(t)
	r.worker("w").gap(0, "a")
	r.exec(`CREATE TRIGGER no_count BEFORE INSERT ON event_stream_processes BEGIN SELECT raise(ABORT, 'a count was written'); END`)
	r.exec(`CREATE TRIGGER no_gap BEFORE UPDATE ON event_stream_gaps BEGIN SELECT raise(ABORT, 'a gap was written'); END`)
	r.run(5 * time.Minute)
}

func TestTheCountOfASilentProcessIsDeleted(t *testing.T) {
	r := newStreamRig(t)
	w := r.worker("w")
	w.restartsAs(2)
	r.clock.Advance(2 * time.Hour)
	r.run(10 * time.Second)
	r.want("pids", r.text(`SELECT CAST(pid AS TEXT) FROM event_stream_processes`), "2")
}

func TestAnAbsurdCountDoesNotEndTheSubscription(t *testing.T) {
	r := newStreamRig(t)
	w := r.worker("w")
	w.gap(0, "a")
	w.processed = math.MaxInt64
	r.run(20 * time.Second)
}

func TestStartsThatAnAgentHasReportedHideNoLoss(t *testing.T) {
	for name, c := range map[string]struct {
		unreported []string
		want       int
	}{"a is gone": {nil, 1}, "a ran unreported": {[]string{"a"}, 0}} {
		t.Run(name, func(t *testing.T) {
			r := newStreamRig(t)
			w := r.worker("w")
			w.runs("earlier")
			r.sends("a", "celery")
			r.run(2 * time.Second)
			r.interrupt()
			r.run(4 * time.Second)
			for _, id := range []string{"x", "y"} {
				w.runs(id)
				r.dispatch(batch(t, event("task.started", id, r.clock.Now().Sub(ingestStart), `{"task_name":"job"}`)))
			}
			w.runs(c.unreported...)
			r.run(4 * time.Second)
			r.resume()
			r.counted("celery", 0, 0)
			r.run(3 * time.Minute)
			r.wantLosses("losses", c.want)
		})
	}
}
