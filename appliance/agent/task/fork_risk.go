package task

import (
	"encoding/json"
	"slices"
	"strings"

	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// ForkSafeRecipe is part of every recipe for Celery's agent. The agent inspects its worker from a thread, over a pooled connection.
// A process that is forked meanwhile closes its copy of the pool, and on Redis that waits for the reply which the thread is to get.
// With these lines it drops the connections without closing them. Producers and pool processes have pools of their own.
const ForkSafeRecipe = `from celery.signals import worker_init

@worker_init.connect
def fork_safely(sender, **_):  # or new pool processes can hang on the agent's Redis connection
    sender.app.pool.collect_resource = lambda *_: None
    stats = sender.stats
    sender.stats = lambda: {**stats(), "fork_safe": True}  # shows Signalbox that this has run`

// ForkRiskAdvice goes with a worker of WorkersAtForkRisk.
const ForkRiskAdvice = "new pool processes can hang on the agent's Redis connection; add fork_safely from the worker's advice to your Celery app"

// lacksForkSafety reports whether a worker's stats show a Redis broker, and no sign of ForkSafeRecipe.
func lacksForkSafety(stats rawjson.Value) bool {
	transport, _ := stats.Get("broker").Get("transport").Str()
	safe, _ := stats.Get("fork_safe").Bool()
	return !safe && slices.ContainsFunc([]string{"redis", "valkey", "sentinel"}, func(name string) bool { return strings.Contains(transport, name) })
}

// NoteForks compares the report with the one before. New pool processes are the only sign of --max-memory-per-child.
func (r *WorkerReport) NoteForks(last *WorkerReport) {
	sameRun := r.PID == last.PID && r.Uptime > last.Uptime
	hasNew := slices.ContainsFunc(r.Processes, func(pid int64) bool { return !slices.Contains(last.Processes, pid) })
	r.HasForked = last.HasForked || sameRun && hasNew
}

// poolsConnections is false if broker_pool_limit turns the pool off, which prevents the hang too.
func (w *Worker) poolsConnections() bool {
	var conf map[string]any
	_ = json.Unmarshal(w.Metadata, &conf) // without settings, Celery's default applies
	limit, reported := conf["broker_pool_limit"]
	return !reported || limit != nil && limit != 0.0
}

// WorkersAtForkRisk lists the recent workers that lack ForkSafeRecipe and are known to start new pool processes.
func WorkersAtForkRisk(tx store.Reader, projectNo int64) ([]Worker, error) {
	workers, err := forkingUnsafeWorkers(tx, projectNo)
	return slices.DeleteFunc(workers, func(w Worker) bool { return !w.poolsConnections() }), err
}
