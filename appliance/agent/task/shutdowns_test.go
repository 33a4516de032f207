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

// newBusyRig has a worker that runs one task of a quick name, and has prefetched two.
func newBusyRig(t *testing.T) (*streamRig, *heardWorker) {
	r := newTrendRig(t, nil)
	w := r.worker("old")
	w.knowsQuickRuns()
	w.starts("runs")
	w.reports("received", "first")
	w.reports("received", "second")
	r.counted("mail", 0, 2)
	r.run(10 * time.Second)
	return r, w
}

func (r *streamRig) wantStranded(when, want string) {
	r.t.Helper()
	r.view(func(tx store.Reader) error {
		all, err := task.StrandedSince(tx, 1, ingestStart)
		var got []string
		for _, s := range all {
			got = append(got, fmt.Sprint(s.Worker, " ", s.Tasks))
		}
		r.want(when+": stranded", strings.Join(got, ", "), want)
		return err
	})
}

func (r *streamRig) wantSilence(when string) {
	r.t.Helper()
	r.wantStalled(when, "")
	r.wantHanging(when, "")
	r.wantStranded(when, "")
	r.wantAlerts(when, "")
}

// restart has a gap in the events, after which Redis shows so many tasks as reserved.
func (r *streamRig) restart(reserved int) {
	r.interrupt()
	r.run(20 * time.Second)
	r.resume()
	r.counted("mail", 0, reserved)
}

func TestAStallOutlastsTheShutdownOfItsWorker(t *testing.T) {
	r, w := newBusyRig(t)
	r.run(7 * time.Minute)
	r.wantStalled("before the shutdown", "mail 0+2")
	w.shutsDown()
	r.run(10 * time.Second)
	r.wantStalled("in the shutdown", "mail 0+2")
	r.restart(2)
	r.run(2 * time.Minute)
	r.wantStalled("after a gap", "mail 0+2")
	r.run(30 * time.Minute)
	r.wantStalled("after the verdict", "mail 0+2")
	r.wantStranded("after the verdict", "old 2")
	r.wantAlerts("the gap has hidden no orderly end", "runs was lost on worker old (outcome unknown)")
}

func TestAnEndlessShutdownIsFoundWhileItsQueueMoves(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"new", "old"} {
		t.Run("the successor is called "+name, func(t *testing.T) {
			r, w := newBusyRig(t)
			w.shutsDown()
			r.run(2 * time.Second)
			successor := &heardWorker{r: r, name: name, pid: 2}
			r.alive = append(r.alive, successor)
			successor.says(celeryevent.WorkerOnline)
			r.run(4 * time.Minute)
			r.wantSilence("after four minutes")
			successor.starts("quick")
			successor.finishes("quick")
			successor.reports("received", "its own")
			r.run(70 * time.Second)
			r.wantStalled("the queue moves", "")
			r.wantHanging("after five minutes", "runs")
			r.wantStranded("after five minutes", "old 2")
			r.want("explained", r.summary("first"), "Worker old has prefetched it, and is shutting down.")

			r.restart(3)
			r.run(2 * time.Minute)
			r.wantHanging("after a gap", "runs")
			r.wantStranded("after a gap", "old 2")

			successor.starts("first")
			successor.starts("second")
			r.wantStranded("they were taken over", "")
		})
	}
}

func TestAWorkerKilledInItsShutdownStrandsWhatItHadPrefetched(t *testing.T) {
	r, w := newBusyRig(t)
	r.worker("new")
	redis := &redisClients{r: r, since: r.clock.Now(), usedAt: map[string]time.Time{"old": {}, "new": {}}}
	r.runReading(time.Minute, redis.read)
	w.shutsDown()
	redis.usedAt["old"] = r.clock.Now()
	r.runReading(10*time.Second, redis.read)
	delete(redis.usedAt, "old")
	r.runReading(2*time.Minute, redis.read)
	r.wantAlerts("its running task", "runs was lost on worker old (outcome unknown)")
	r.wantStranded("Redis has them as reserved", "old 2")
	r.counted("mail", 2, 0)
	r.wantStranded("they are back in the queue, as after a cold shutdown", "")
}

func TestAHangOutlastsTheShutdownOfItsWorker(t *testing.T) {
	r := newTrendRig(t, nil)
	w := r.worker("w")
	for i := range 20 {
		w.starts(fmt.Sprint("usual", i))
		r.run(2 * time.Second)
		w.finishes(fmt.Sprint("usual", i))
	}
	w.starts("hangs")
	r.run(9 * time.Minute)
	r.wantHanging("before the shutdown", "hangs")
	w.starts("recent")
	w.shutsDown()
	r.run(time.Minute)
	r.wantHanging("in the shutdown", "hangs")
}

func TestOrdinaryShutdownsStaySilent(t *testing.T) {
	t.Parallel()
	t.Run("it takes minutes, and another worker receives the tasks", func(t *testing.T) {
		r, w := newBusyRig(t)
		w.shutsDown()
		successor := r.worker("new")
		for range 4 {
			r.run(time.Minute)
			r.wantSilence("in the shutdown")
		}
		w.finishes("runs")
		for _, id := range []string{"first", "second"} {
			successor.starts(id)
			successor.finishes(id)
		}
		r.run(6 * time.Minute)
		r.wantSilence("afterwards")
	})
	t.Run("it ends in a gap", func(t *testing.T) {
		r, w := newBusyRig(t)
		w.shutsDown()
		r.restart(0)
		for range 4 {
			r.run(8 * time.Minute)
			r.wantSilence("Redis has nothing reserved")
		}
	})
	t.Run("its tasks have a countdown", func(t *testing.T) {
		r := newTrendRig(t, nil)
		w := r.worker("old")
		w.knowsQuickRuns()
		w.starts("runs")
		e := taskEvent("received", "countdown", w.name)
		e.ETA = r.clock.Now().Add(20 * time.Minute).Format(time.RFC3339)
		r.hear(e)
		r.counted("mail", 0, 1)
		w.shutsDown()
		r.run(10 * time.Minute)
		r.wantSilence("it is not due")
	})
	t.Run("it waits for a long job, and hides the end of a quick one", func(t *testing.T) {
		r, w := newBusyRig(t)
		export := func(id string) {
			e := taskEvent("received", id, w.name)
			e.Name = "export"
			r.hear(e)
			w.reports("started", id)
			w.active++
		}
		export("earlier")
		r.clock.Advance(10 * time.Minute)
		w.finishes("earlier")
		export("long")
		w.shutsDown()
		r.run(12 * time.Minute)
		r.wantSilence("the job is on time")
	})
}

func TestTheTaskOfALongShutdownHasAdvice(t *testing.T) {
	r, w := newBusyRig(t)
	w.shutsDown()
	r.run(6 * time.Minute)
	e := testkit.Must(r.records.ExplainTask(t.Context(), 1, "celery", "runs"))
	if !strings.Contains(e.Advice, "If it hangs") {
		t.Errorf("advice: %q", e.Advice)
	}
	if !strings.Contains(strings.Join(e.Sentences, " "), "may also have been killed") {
		t.Errorf("it does not allow for a kill: %q", e.Sentences)
	}
}

func TestAStallOutlastsGapsAroundAShutdown(t *testing.T) {
	t.Parallel()
	for name, isHeard := range map[string]bool{"before it": true, "at its beginning": false} {
		t.Run(name, func(t *testing.T) {
			r, w := newBusyRig(t)
			r.run(6 * time.Minute)
			if isHeard {
				r.restart(2)
				r.run(time.Minute)
				w.shutsDown()
			} else {
				w.dies()
				r.restart(2)
			}
			r.run(3 * time.Minute)
			r.wantStalled("soon", "mail 0+2")
			r.run(30 * time.Minute)
			r.wantStalled("after the verdict", "mail 0+2")
			r.counted("mail", 0, 0)
			r.wantStalled("Redis no longer has them", "")
		})
	}
}

// RabbitMQ does not show what workers hold, so there a task counts as dropped once its worker is gone and another is idle.
func TestAWarmShutdownDropsNoTasks(t *testing.T) {
	r, w := newBusyRig(t)
	r.exec(`UPDATE queues SET reserved_count = NULL`)
	r.worker("new")
	w.shutsDown()
	r.run(270 * time.Second)
	r.want("dropped", r.text(`SELECT task_id FROM tasks WHERE lost_reason = 'dropped'`), "")
}
