//go:build interop

package e2e

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// TestInteropEffects holds commands to what they do in real Celery workers, whatever their status says. It measures no
// times: a worker of one process runs its queue in order, so what ran before a later task tells all.
func TestInteropEffects(t *testing.T) {
	t.Parallel()
	tools := findTools(t)
	for name, run := range map[string]func(*rig){
		"a rate limit holds in every worker": rateLimitsEveryWorker,
		"a retry keeps its place":            retryKeepsItsPlace,
		"a running task stays started":       runningTaskStaysStarted,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(newRigOf(t, &rig{transport: overWS, tools: tools, engine: "celery", workerEnv: []string{"INTEROP_EXTENDED=1"}}, true))
		})
	}
}

func rateLimitsEveryWorker(r *rig) {
	r.startDaemon("second", filepath.Join(filepath.Dir(r.tools.python), "celery"), r.pythonEnv(), "-A", "app", "worker",
		"--concurrency", "1", "--hostname", "w2@%h", "--queues", "second")
	// The agent does not wait for the workers to have heard its broadcast.
	awaitBoth := func(entry string) {
		r.eventually("both workers list "+entry, func() (bool, any) {
			var workers map[string][]string
			r.drive(map[string]any{"op": "registered", "workers": 2}, &workers)
			for _, entries := range workers {
				if !slices.Contains(entries, entry) {
					return false, workers
				}
			}
			return len(workers) == 2, workers
		})
	}
	awaitBoth("app.add")
	r.cli(&issued{}, "commands", "issue", "rate-limit", "--agent", agentName, "--task", "app.add", "--rate", "1/h", "--wait")
	awaitBoth("app.add [rate_limit=1/h]")
	for _, queue := range []string{"interop", "second"} {
		allowed, limited, other := newTask("app.add", 1, 1), newTask("app.add", 2, 2), newTask("app.check", 1)
		allowed.Queue, limited.Queue, other.Queue = queue, queue, queue
		r.send(allowed, limited, other)
		r.awaitCelery([]celeryTask{allowed, other})
		if len(r.executions(limited.ID)) != 0 {
			r.t.Errorf("the worker of the queue %s ran the task twice within the hour", queue)
		}
	}
}

func retryKeepsItsPlace(r *rig) {
	const single, child, listed, demoted, later = -1, -2, -3, -4, -5 // each task is known by its argument
	failed := []celeryTask{newTask("app.check", single), newTask("app.check", child), newTask("app.check", listed),
		newTask("app.check", demoted)}
	r.send(failed...)
	r.awaitSameStates(failed, r.awaitCelery(failed))

	// With the worker busy, and more tasks before them than it fetches ahead, the retries wait in Redis.
	held := r.holdWorker()
	for i := range 10 {
		r.send(newTask("app.add", i, 0))
	}
	var low shape.Command
	r.rest(http.MethodPost, "/projects/default/commands/retry-task",
		map[string]any{"agent_id": r.agent.Agent.ID, "engine": "celery", "task_id": failed[3].ID, "priority": "low"}, &low)
	r.eventually("the retry with a low priority is queued", func() (bool, any) {
		r.rest(http.MethodGet, "/projects/default/commands/"+low.ID, nil, &low)
		return low.Status == "completed", low
	})
	r.issue(cli.ExitOK, "retry-task", "--task-id", failed[0].ID)
	var one struct {
		BulkRetry shape.BulkRetry `json:"bulk_retry"`
	}
	if r.cli(&one, "bulk-retries", "start", "--task-id", failed[1].ID, "--yes", "--wait"); one.BulkRetry.Status != "completed" {
		r.t.Fatalf("the bulk retry ended as %+v", one.BulkRetry)
	}
	r.cli(&issued{}, "commands", "issue", "bulk-retry", "--agent", agentName, "--yes", "--wait",
		"--filter", `{"engine":"celery","task_ids":["`+failed[2].ID+`"]}`)
	r.send(newTask("app.check", later))
	r.release(held)

	want := []float64{single, child, listed, later, demoted}
	var order []float64
	r.eventually("all have run", func() (bool, any) {
		order = nil
		for _, e := range r.allExecutions()[len(failed):] {
			if e.Name == "app.check" {
				order = append(order, e.Args[0].(float64))
			}
		}
		return len(order) >= len(want), order
	})
	if !slices.Equal(order, want) {
		r.t.Errorf("the tasks ran in the order %v, want %v", order, want)
	}
}

func runningTaskStaysStarted(r *rig) {
	held := r.holdWorker()
	done := r.issue(cli.ExitOK, "reconcile-task", "--task-id", held.ID)
	var answer struct {
		State string `json:"engine_state"`
	}
	if err := json.Unmarshal(done.Command.Result, &answer); err != nil || answer.State != "pending" {
		r.t.Fatalf("Celery is to say pending of a task that runs, and the agent answered %s: %v", done.Command.Result, err)
	}
	if state, rows := r.tasks()[held.ID].State, r.auditRows("task.reconciled"); state != "started" || len(rows) != 0 {
		r.t.Errorf("the running task is shown as %s after %d corrections", state, len(rows))
	}
	r.release(held)
	r.awaitSameStates([]celeryTask{held}, r.awaitCelery([]celeryTask{held}))
}

// holdWorker occupies the worker with a task that runs until it is released.
func (r *rig) holdWorker() celeryTask {
	r.t.Helper()
	task := newTask("app.held")
	r.send(task)
	r.eventually("the task is shown as started", func() (bool, any) {
		row := r.tasks()[task.ID]
		return row.State == "started", row
	})
	return task
}

func (r *rig) release(task celeryTask) {
	r.t.Helper()
	r.drive(map[string]any{"op": "release", "id": task.ID}, &struct{}{})
}
