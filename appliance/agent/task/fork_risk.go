package task

import (
	"slices"

	"signalbox/appliance/kit/rawjson"
)

// ForkSafeRecipe is part of every recipe for Celery's agent. The agent inspects its worker from a thread, over a pooled connection.
// A process that is forked meanwhile closes its copy of the pool, and on Redis that waits for the reply which the thread is to get.
// With these lines it drops the connections without closing them. Producers and pool processes have pools of their own.
//
// The agent also sends retries from a thread, which holds a lock while it publishes task-sent. A process that is forked meanwhile
// inherits the lock as held, and its first delay() waits for ever. Each sender has its own producer, so the lock can go.
const ForkSafeRecipe = `from contextlib import nullcontext
from celery.signals import worker_init

@worker_init.connect
def fork_safely(sender, **_):  # or new pool processes can hang on a connection or lock of the agent
    sender.app.pool.collect_resource = lambda *_: None
    sender.app.amqp._event_dispatcher.mutex = nullcontext()
    stats = sender.stats
    sender.stats = lambda: {**stats(), "fork_safe": True}  # shows Signalbox that this has run`

// ForkRiskAdvice goes with a worker of WorkersAtForkRisk.
const ForkRiskAdvice = "new pool processes can hang on a connection or lock of the agent; add fork_safely from the worker's advice to your Celery app"

// lacksForkSafety reports whether a worker's stats show a broker outside its process, and no sign of ForkSafeRecipe.
func lacksForkSafety(stats rawjson.Value) bool {
	transport, _ := stats.Get("broker").Get("transport").Str()
	safe, _ := stats.Get("fork_safe").Bool()
	return !safe && transport != "" && transport != "memory"
}

// NoteForks compares the report with the one before. New pool processes are the only sign of --max-memory-per-child.
func (r *WorkerReport) NoteForks(last *WorkerReport) {
	sameRun := r.PID == last.PID && r.Uptime > last.Uptime
	hasNew := slices.ContainsFunc(r.Processes, func(pid int64) bool { return !slices.Contains(last.Processes, pid) })
	r.HasForked = last.HasForked || sameRun && hasNew
}
