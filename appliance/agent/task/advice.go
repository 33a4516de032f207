package task

import (
	"cmp"
	"encoding/json"
	"slices"

	"signalbox/appliance/kit/optional"
)

// Advice points out one risky setting of a worker.
type Advice struct {
	Code    string
	Setting string
	Text    string
	Snippet string // Python to add to the application, where no setting helps
}

// Advice reviews the settings of a Celery worker that GetWorker returned, the gravest first. It sees the worker's defaults, which
// single tasks may override. A setting that was not reported gets no advice.
func (w *Worker) Advice() (advice []Advice) {
	var conf map[string]any
	if w.Engine != "celery" || json.Unmarshal(w.Metadata, &conf) != nil {
		return nil
	}
	add := func(applies bool, code, setting, text string) {
		if applies {
			advice = append(advice, Advice{Code: code, Setting: setting, Text: text})
		}
	}
	off := func(setting string) bool {
		value, reported := conf[setting]
		return reported && (value == nil || value == false || value == 0.0)
	}
	seconds := func(setting string) float64 {
		n, _ := conf[setting].(float64)
		return n
	}
	report, acksLate := optional.Value(w.Report), conf["task_acks_late"] == true
	soft, hard := cmp.Or(report.SoftTimeLimit, seconds("task_soft_time_limit")), cmp.Or(report.TimeLimit, seconds("task_time_limit"))
	accepted, _ := conf["accept_content"].([]any)

	add(slices.Contains(accepted, "pickle") || slices.Contains(accepted, "application/x-python-serialize"), "pickle", "accept_content",
		"The worker accepts pickle, so anyone who can write to the broker can run code on it. Accept only json.")
	add(report.ForkUnsafe, "fork_unsafe", "worker_init",
		"A new pool process can hang on a connection or lock of the agent, which stalls the worker. Task, memory and time limits "+
			"and autoscaling all start new processes. Importing signalbox_celery prevents that.")
	if w.Report != nil && !report.HasModule {
		advice = append(advice, Advice{Code: "no_module", Setting: "signalbox_celery", Snippet: "import signalbox_celery",
			Text: "Without this module, failed tasks cannot be retried exactly, and the agent reports hidden arguments. Save it with " +
				"`signalbox workers module > signalbox_celery.py`, add the line below to your Celery app, and restart the worker."})
	}
	add(off("task_acks_late"), "early_ack", "task_acks_late",
		"Tasks are acknowledged before they run, so a running task is lost when the worker dies. Turn this on for tasks that can safely run twice.")
	add(acksLate && off("task_reject_on_worker_lost"), "no_requeue", "task_reject_on_worker_lost",
		"A task whose pool process is killed, for example for lack of memory, fails and is not redelivered. Turn this on to requeue it, "+
			"unless the task may kill its process every time.")
	add(report.Rigid(), "rigid_pool", "worker_pool",
		"The "+report.Pool+" pool enforces no time limit and cannot cancel a running task. Use prefork if you need either.")
	add(!report.Rigid() && hard == 0 && off("task_time_limit"), "no_time_limit", "task_time_limit",
		"There is no hard time limit, so a task that hangs blocks its slot until the worker restarts. Set one above your longest task.")
	add(hard > 0 && soft >= hard, "soft_limit_too_late", "task_soft_time_limit",
		"The soft time limit is not below the hard one, so a task is killed before it can clean up. Lower it.")
	add(acksLate && !report.Autoscales && w.Concurrency != nil && report.Prefetch > *w.Concurrency && conf["worker_prefetch_multiplier"] != 1.0,
		"prefetch", "worker_prefetch_multiplier",
		"The worker reserves more tasks than it can run, and they wait behind long ones while other workers are idle. Set this to 1 if tasks run long.")
	return advice
}

// AddTheModule ends a sentence about something that signalbox_celery prevents.
const AddTheModule = "import signalbox_celery in your Celery app; `signalbox workers module` prints it"

// EventsOffAdvice goes with a worker whose heartbeats count tasks of which no event comes.
const EventsOffAdvice = "its tasks are not shown; start it with -E, or set worker_send_task_events = True"
