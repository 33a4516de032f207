package task

import (
	"strconv"
	"strings"

	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
)

// MaxName is the most characters of the name of a task that a command may submit.
const MaxName = 500

// maxReportList bounds the processes and the task names of a report. A longer list counts as not reported.
const maxReportList = 2000

// WorkerReport is what the agent inside a Celery worker tells of that worker. Agents broadcast commands to workers without
// reading the answer, so this is all the evidence there is of their effect. An agent renews its report once a minute and
// repeats it in the heartbeats between.
type WorkerReport struct {
	PID        int64    `json:"pid"`
	Uptime     int64    `json:"uptime"` // seconds; tells a new report from a repeated one
	Pool       string   `json:"pool"`   // prefork, solo, thread, gevent or eventlet; "" for any other
	Processes  []int64  `json:"processes"`
	Busy       int      `json:"busy"`
	Autoscales bool     `json:"autoscales"`
	Churns     bool     `json:"churns"` // processes may be replaced before the next report even without a restart
	Tasks      []string `json:"tasks"`  // nil: not known

	RateLimited []string `json:"rate_limited,omitempty"` // of Tasks
	HeardAt     int64    `json:"heard_at,omitempty"`     // when it first arrived, in microseconds

	ForkUnsafe bool `json:"fork_unsafe,omitempty"` // a prefork pool without the module's fix
	HasForked  bool `json:"has_forked,omitempty"`  // a worker of this name has started a pool process while it ran

	HasModule           bool  `json:"has_module,omitempty"`            // it has imported signalbox_celery
	KeepsArguments      bool  `json:"keeps_arguments,omitempty"`       // its result backend gets them as they were sent
	KeepsArgumentsSince int64 `json:"keeps_arguments_since,omitempty"` // the start of the first of this name that did, in microseconds

	// What is in effect, which differs from the configuration where the command line overrides it.
	Prefetch      int64   `json:"prefetch,omitempty"`        // tasks that the worker reserves at most; 0: no limit, or not known
	SoftTimeLimit float64 `json:"soft_time_limit,omitempty"` // seconds; 0: none
	TimeLimit     float64 `json:"time_limit,omitempty"`
}

// readWorkerReport reads an entry of celery.worker_details. It is nil for the short form that agents outside the worker
// send: each of those has a cache of its own, so their reports come in no order.
func readWorkerReport(details rawjson.Value) *WorkerReport {
	stats, registered := details.Get("stats"), details.Get("registered")
	uptime, ok := stats.Get("uptime").Int64()
	if !ok || registered.Kind() != rawjson.Array || details.Get("active").Kind() != rawjson.Array {
		return nil
	}
	pool := stats.Get("pool")
	r := &WorkerReport{Uptime: uptime, Busy: details.Get("active").Len(), Autoscales: !stats.Get("autoscaler").IsAbsent()}
	r.PID, _ = stats.Get("pid").Int64()
	r.Prefetch, _ = stats.Get("prefetch_count").Int64()
	for i, v := range pool.Get("timeouts").Each() {
		if seconds, err := strconv.ParseFloat(string(v.Raw()), 64); err == nil && i < 2 {
			*[...]*float64{&r.SoftTimeLimit, &r.TimeLimit}[i] = seconds
		}
	}
	r.Churns = r.Autoscales || optionalInt(pool.Get("max-tasks-per-child")) != nil ||
		optionalInt(details.Get("conf").Get("worker_max_memory_per_child")) != nil
	for _, kind := range [...]string{"prefork", "solo", "thread", "gevent", "eventlet"} {
		if pool.Get("implementation").StrEqual("celery.concurrency." + kind + ":TaskPool") {
			r.Pool = kind
		}
	}
	r.ForkUnsafe = r.Pool == "prefork" && lacksForkSafety(stats)
	r.HasModule = !stats.Get("signalbox_celery").IsAbsent()
	r.KeepsArguments, _ = stats.Get("keeps_arguments").Bool()
	if processes := pool.Get("processes"); processes.Len() <= maxReportList {
		for _, v := range processes.Each() {
			if pid, ok := v.Int64(); ok {
				r.Processes = append(r.Processes, pid)
			}
		}
	}
	if registered.Len() <= maxReportList {
		for _, v := range registered.Each() {
			entry, _ := v.Str()
			name, options, _ := strings.Cut(entry, " [") // as in "mail.send [rate_limit=1/m]"
			r.Tasks = append(r.Tasks, truncate.Runes(name, MaxName))
			if strings.Contains(options, "rate_limit=") {
				r.RateLimited = append(r.RateLimited, truncate.Runes(name, MaxName))
			}
		}
	}
	return r
}

// Rigid reports whether the pool can neither change its size nor stop a task.
func (r *WorkerReport) Rigid() bool { return r.Pool == "solo" || r.Pool == "thread" }
