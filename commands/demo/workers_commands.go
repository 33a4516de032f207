package demo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/shop"
)

// capabilities lists only what execute simulates, so that the console offers nothing that would have no effect.
var capabilities = []string{"retry_task", "retry_by_reference_v1", "cancel_task", "submit_task", "pool_grow", "pool_shrink"}

// parameters are those of all simulated commands (agents E.2).
type parameters struct {
	TaskID   string  `json:"task_id"`
	TaskName string  `json:"task_name"`
	Name     string  `json:"name"`
	Queue    string  `json:"queue"`
	Kwargs   object  `json:"kwargs"`
	Override object  `json:"override_kwargs"`
	ETA      float64 `json:"eta"`
	Worker   string  `json:"worker_name"`
	Delta    int     `json:"delta"`
}

func (w *workers) execute(ctx context.Context, c agentclient.Command) (object, error) {
	var p parameters
	if err := json.Unmarshal(c.Parameters, &p); err != nil {
		return nil, err
	}
	switch c.Action {
	case "retry_task":
		return w.retry(ctx, p)
	case "submit_task", "schedule.fire":
		return object{"task_id": w.submit(p, nil)}, nil
	case "cancel_task":
		return object{}, w.cancel(p.TaskID)
	case "pool_grow":
		return object{}, w.resize(p.Worker, p.Delta)
	case "pool_shrink":
		return object{}, w.resize(p.Worker, -p.Delta)
	case "reconcile_task":
		return object{"engine_state": "pending"}, nil
	}
	return nil, fmt.Errorf("the demo's workers do not simulate %s", c.Action)
}

// retry reads the original from the server, which stands in for Celery's result backend.
func (w *workers) retry(ctx context.Context, p parameters) (object, error) {
	var original struct {
		Name, Queue, State string
		Kwargs             object
	}
	if err := w.api.Get(ctx, project+"/tasks/celery/"+url.PathEscape(p.TaskID), nil, &original); err != nil {
		return nil, err
	}
	p.Name, p.Queue, p.Kwargs = original.Name, original.Queue, original.Kwargs
	var raised *shop.Exception
	switch {
	case p.Override != nil:
		p.Kwargs = p.Override
	case original.State == "failure" && faults[p.Name].permanent:
		raised = faults[p.Name].exception
	}
	return object{"new_task_id": w.submit(p, raised)}, nil
}

// submit queues a task and returns its id.
func (w *workers) submit(p parameters, raised *shop.Exception) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	name := cmp.Or(p.Name, p.TaskName)
	model := shop.Checkout // for a task that the shop does not know
	for _, t := range shop.Everyday {
		if t.Name == name {
			model = t
		}
	}
	r := model.Run(w.random, time.Now().UTC())
	r.Name, r.Queue, r.Kwargs, r.Raised = name, cmp.Or(p.Queue, r.Queue), p.Kwargs, raised
	r.Waited = max(r.Waited, time.Until(time.Unix(int64(p.ETA), 0)))
	w.enqueue(r)
	return r.ID
}

func (w *workers) cancel(id string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now().UTC()
	i := slices.IndexFunc(w.runs, func(r shop.Run) bool { return r.ID == id && r.End().After(now) })
	if i < 0 {
		return errors.New("the task is neither waiting nor running")
	}
	w.events = slices.DeleteFunc(w.events, func(e shop.Event) bool { return e.TaskID == id && e.At.After(now) })
	w.events = append(w.events, w.runs[i].Event("task.revoked", now, object{}))
	w.runs = slices.Delete(w.runs, i, i+1)
	return nil
}

func (w *workers) resize(name string, delta int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.fleet, func(worker shop.Worker) bool { return worker.Name == name })
	if i < 0 {
		return fmt.Errorf("no worker is called %q", name)
	}
	if w.fleet[i].Pool+delta < 1 {
		return errors.New("a pool needs at least one process")
	}
	w.fleet[i].Pool += delta
	return nil
}
