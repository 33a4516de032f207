package task_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

func (g *ingestRig) wantDropped(want int) {
	g.t.Helper()
	testkit.NoError(g.t, g.db.View(g.t.Context(), func(tx store.Reader) error {
		s, err := task.UnretriedLost(tx, 1, task.Received, ingestStart)
		g.want("may never run", fmt.Sprint(s.Tasks), fmt.Sprint(want))
		return err
	}))
	summary := testkit.Must(g.records.ExplainTask(g.t.Context(), 1, "celery", "held")).Summary
	if strings.Contains(summary, "cannot tell whether it will run") != (want > 0) {
		g.t.Errorf("explained with %q", summary)
	}
}

func TestHeldTasksWhereTheBrokerCountsNoReservedMessages(t *testing.T) {
	t.Parallel()
	later := func(w *heardWorker) {
		w.r.run(2 * time.Minute)
		w.runs("later")
	}
	for name, c := range map[string]struct {
		countdown time.Duration
		then      func(w *heardWorker)
		want      int
	}{
		"its worker starts later tasks": {0, func(w *heardWorker) { w.gap(5); later(w) }, 1},
		"its worker is idle":            {time.Minute, func(w *heardWorker) { w.finishes("long"); w.gap(0) }, 1},
		"it is not due":                 {time.Hour, func(w *heardWorker) { w.gap(5); later(w) }, 0},
		"its worker is busy":            {0, func(w *heardWorker) { w.gap(5); later(w.r.worker("other")) }, 0},
		"a rate limit, without a gap":   {0, func(w *heardWorker) { w.r.run(2 * time.Minute); later(w) }, 0},
		"its worker is gone":            {0, func(w *heardWorker) { w.dies(); w.gap(5); later(w.r.worker("other")) }, 1},
		"no worker is left":             {0, func(w *heardWorker) { w.dies(); w.gap(5) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newStreamRig(t)
			w := r.worker("w")
			w.starts("long")
			r.sends("held", "celery")
			e := taskEvent("received", "held", w.name)
			e.ETA = r.clock.Now().Add(c.countdown).Format(time.RFC3339)
			r.hear(e)
			r.exec(`CREATE TRIGGER as_rabbitmq AFTER INSERT ON queues BEGIN UPDATE queues SET reserved_count = NULL; END`)
			c.then(w)
			r.run(4 * time.Minute)
			r.wantDropped(c.want)
			r.want("its state", r.text(`SELECT state FROM tasks WHERE task_id = 'held'`), "received")

			r.hear(taskEvent("received", "held", "other"))
			r.wantDropped(0)
		})
	}
}

func TestHeldTasksWithOnlyAnAgent(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prefetch, busy         int
		registered             string
		overtaken, isRestarted bool
		reportsNoStarts        bool
		want                   int
	}{
		"its worker has a free slot":     {prefetch: 8, busy: 1, want: 1},
		"its worker starts later tasks":  {prefetch: 8, busy: 2, overtaken: true, want: 1},
		"its worker was restarted":       {prefetch: 9, isRestarted: true, want: 1},
		"its worker is busy":             {prefetch: 8, busy: 2},
		"it has a countdown":             {prefetch: 9, overtaken: true},
		"also with another multiplier":   {prefetch: 3, overtaken: true},
		"it has a rate limit":            {prefetch: 8, overtaken: true, registered: " [rate_limit=1/h]"},
		"its worker sends no task event": {prefetch: 8, reportsNoStarts: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newIngestRig(t)
			g.cmds.report = func(tx *store.Tx, r *task.WorkerReport) error {
				_, err := tx.Exec(`UPDATE workers SET report = ?`, string(testkit.Must(json.Marshal(r))))
				return err
			}
			watch := task.NewLossWatch(g.db, g.clock, noAgents{}, g.backlog, func(*store.Tx, int64, []task.LostTask) error {
				t.Error("a rule was run")
				return nil
			})
			p := g.boot("w", 1)
			report := func(id string, kinds ...string) {
				g.peer = p.peer
				for _, kind := range kinds {
					data := map[bool]string{true: `{"task_name":"job","queue":"celery"}`, false: `{"worker":"w"}`}[kind == "received"]
					g.dispatch(batch(t, event("task."+kind, id, g.clock.Now().Sub(ingestStart), data)))
					g.clock.Advance(time.Second)
				}
			}
			pass := func(d time.Duration) {
				for ; d > 0; d -= 10 * time.Second {
					details := fmt.Sprintf(`{"w":{"stats":{"pid":%d,"uptime":%d,"prefetch_count":%d,"pool":{"max-concurrency":2}},"active":[%s],
						"registered":["job%s"],"conf":{"worker_prefetch_multiplier":4}}}`, p.pid, int(g.clock.Now().Sub(p.bootedAt).Seconds()),
						c.prefetch, strings.Join([]string{`{"id":"a"}`, `{"id":"b"}`}[:c.busy], ","), c.registered)
					p.deliver(fmt.Sprintf(`{"adapter_health":{"celery.worker_details":%q}}`, details))
					g.clock.Advance(10 * time.Second)
					testkit.NoError(t, watch.Check(t.Context()))
				}
			}
			if !c.reportsNoStarts {
				report("earlier", "received", "started", "succeeded")
			}
			report("held", "received")
			pass(5 * time.Minute)
			if c.isRestarted {
				g.exec(`UPDATE agent_workers SET state = 'offline', end_reason = 'connection_lost', updated_at = ?`, g.clock.Now())
				p = g.boot("w", 2)
			}
			if c.overtaken {
				report("later", "received", "started", "succeeded")
			}
			pass(5 * time.Minute)
			g.wantDropped(c.want)

			report("held", "started")
			g.wantDropped(0)
		})
	}
}
