package demo

import (
	"context"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/shop"
)

const (
	tick        = 500 * time.Millisecond
	taskEvery   = 3 * time.Second // on average
	historySpan = 23 * time.Hour  // within the demo's retention
	batchEvents = 450
)

// faults says how and how often tasks fail, by their names.
var faults = map[string]struct {
	exception *shop.Exception
	share     float64
	permanent bool // a retry fails too
}{
	shop.Charge.Name:      {&shop.Refused, 0.15, false},
	shop.SendReceipt.Name: {&shop.NoAddress, 0.02, true},
	shop.Thumbnail.Name:   {&shop.BadImage, 0.03, true},
}

// workers simulate the shop's Celery workers and their broker.
type workers struct {
	api client

	mu     sync.Mutex
	random *rand.Rand
	fleet  []shop.Worker
	runs   []shop.Run   // waiting or running
	events []shop.Event // not reported yet, because they lie in the future
}

func (d *demo) startWorkers(ctx context.Context) error {
	err := d.api.Do(ctx, http.MethodPatch, project, nil, object{"name": "Shop", "description": "Orders, billing and mail"}, nil)
	if err != nil {
		return err
	}
	var created struct {
		Token  string
		Secret string `json:"hmac_secret"`
	}
	if err := d.api.Post(ctx, project+"/agents", object{"name": "shop"}, &created); err != nil {
		return err
	}
	key, err := agentclient.DecodeSecret(created.Secret)
	if err != nil {
		return err
	}
	w := &workers{api: d.api, random: rand.New(rand.NewPCG(1, 2)), fleet: shop.Fleet()}
	history := w.history(time.Now().UTC())
	agent := &shop.Agent{Health: w.health, Execute: w.execute, Redial: 2 * time.Second, Config: agentclient.Config{
		URL: d.info.URL, Token: secret.NewText(created.Token), ProjectSecret: key, AgentVersion: "1.13.1",
		Engines: []string{"celery"}, Capabilities: map[string][]string{"celery": capabilities}}}
	d.peers.Go(func() { agent.Run(ctx) })
	for batch := range slices.Chunk(history, batchEvents) {
		if err := agent.Report(ctx, batch); err != nil {
			return err
		}
	}
	d.peers.Go(func() {
		loop.Every(ctx, clock.System(), 0, tick, func() {
			for batch := range slices.Chunk(w.advance(time.Now().UTC()), batchEvents) {
				_ = agent.Report(ctx, batch) // fails only when the demo stops
			}
		})
	})
	return d.createSchedules(ctx)
}

func (d *demo) createSchedules(ctx context.Context) error {
	for _, s := range []struct{ name, task, cron string }{
		{"sync-stock", "stock.sync", "* * * * *"},
		{"nightly-report", shop.Export.Name, "30 1 * * *"},
	} {
		schedule := object{"name": s.name, "engine": "celery", "kind": "cron", "expression": s.cron, "timezone": "UTC", "task_name": s.task}
		if err := d.api.Post(ctx, project+"/schedules", schedule, nil); err != nil {
			return err
		}
	}
	return nil
}

// history returns the events of the past day. The shop was quiet until its last hours, which keeps the start short.
func (w *workers) history(now time.Time) []shop.Event {
	for age := historySpan; age > 0; {
		w.enqueue(w.randomRun(now.Add(-age)))
		slowdown := min(math.Exp(1.5*max(age.Hours()-1, 0)), 40)
		age -= time.Duration(float64(taskEvery) * slowdown * (0.2 + 1.6*w.random.Float64()))
	}
	// Recent failures keep their groups from counting as recovered.
	for _, t := range []shop.Task{shop.SendReceipt, shop.Charge} {
		r := t.Run(w.random, now.Add(-10*time.Second))
		r.Raised = faults[t.Name].exception
		w.enqueue(r)
	}
	return w.advance(now)
}

func (w *workers) randomRun(at time.Time) shop.Run {
	r := shop.Everyday[w.random.IntN(len(shop.Everyday))].Run(w.random, at)
	if r.Name == shop.Thumbnail.Name { // a backlog leaves the visitor time to cancel a task
		r.Waited = time.Duration(60+w.random.IntN(30)) * time.Second
	}
	fault := faults[r.Name]
	if w.random.Float64() < fault.share {
		r.Raised = fault.exception
	}
	return r
}

func (w *workers) enqueue(r shop.Run) {
	w.runs = append(w.runs, r)
	w.events = append(w.events, r.Events()...)
}

// advance plays one tick and returns the events that have happened by now.
func (w *workers) advance(now time.Time) (due []shop.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.random.IntN(int(taskEvery/tick)) == 0 {
		w.enqueue(w.randomRun(now))
	}
	var later []shop.Event
	for _, e := range w.events {
		if e.At.After(now) {
			later = append(later, e)
		} else {
			due = append(due, e)
		}
	}
	w.events = later
	w.runs = slices.DeleteFunc(w.runs, func(r shop.Run) bool { return !r.End().After(now) })
	return due
}

func (w *workers) health() object {
	w.mu.Lock()
	defer w.mu.Unlock()
	depths, active := map[string]int{}, map[string]int{}
	for _, t := range shop.Served {
		depths[t.Queue] = 0
	}
	for _, r := range w.runs {
		if r.Start().After(time.Now()) {
			depths[r.Queue]++
		} else {
			active[r.Worker]++
		}
	}
	for i, worker := range w.fleet {
		w.fleet[i].Active = active[worker.Name]
	}
	return shop.Health(depths, w.fleet)
}
