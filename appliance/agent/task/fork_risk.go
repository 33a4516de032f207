package task

import (
	"slices"

	"signalbox/appliance/kit/rawjson"
)

// ForkRiskAdvice goes with a worker of WorkersAtForkRisk.
const ForkRiskAdvice = "new pool processes can hang on a connection or lock of the agent; " + AddTheModule

// lacksForkSafety reports whether a worker's stats show a broker outside its process, and no sign of the fix that signalbox_celery has.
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
