package command

import (
	"strings"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

const bulkNeedsIDs = "the agent retries only the tasks named in filter.task_ids; `signalbox bulk-retries start --state failure` selects by a filter"

const serverPurges = "with `signalbox brokers set --control`, the server purges by itself"

// errorAdvice names the setting or the way out where the published agents' errors do not.
var errorAdvice = [...]struct{ part, advice string }{
	{"arq abort was not confirmed", "an arq worker aborts jobs only with allow_abort_jobs = True"},
	{"arq did not confirm", "an arq worker aborts jobs only with allow_abort_jobs = True, and only those that have not ended"},
	{"could not resolve task name", WhenArgumentsAreKept},
	{"did not store the original arguments", WhenArgumentsAreKept},
	{"requires an explicit task_ids list", bulkNeedsIDs},
	{"purge_queue: confirm_token mismatch", "Celery's agent also says so if it miscounts because of global_keyprefix, or if Z4J_HMAC_SECRET " +
		"is not in its environment; " + serverPurges},
	{"purge_queue: cannot measure current depth", "on Redis, Celery's agent cannot count a queue that is empty or has a global_keyprefix; " + serverPurges},
	{"purge confirm_token missing or stale", "if this is Dramatiq 2.2 on Redis, its agent counts each message twice"},
	{"no engine adapter registered for None", "the agent runs several engines, or none: name the engine"},
	{"missing brain-supplied override_args", "RQ delays a retry only when its arguments are given"},
}

// explainError returns an agent's error as it is stored.
func explainError(tx store.Reader, cmd Command, text *string) (*string, error) {
	if text != nil && LacksArguments(*text) {
		reason, err := missingArgumentsError(tx, cmd, text)
		return &reason, err
	}
	return withAdvice(text), nil
}

func withAdvice(text *string) *string {
	for _, a := range errorAdvice {
		if text != nil && strings.Contains(*text, a.part) {
			return new(*text + " (" + a.advice + ")")
		}
	}
	return text
}

// checkDelay refuses a delay that would lose the task: Huey's agent gives the time a zone, which the consumer fails to compare
// with its own clock after it has taken the task off the queue.
func checkDelay(engine string, payload rawjson.Value) error {
	for _, field := range [...]string{"eta", "eta_seconds"} {
		if n, ok := payload.Get(field).Float64(); ok && engine == "huey" && (n > 0 || field == "eta") {
			return fault.Field(field, "must be absent for huey: its consumer drops a task that the agent has delayed")
		}
	}
	return nil
}

// Caveat says what a completed command's effect depends on where no agent tells, and what a cancel in any state means for the
// retries of its task. It is "" when there is nothing to add.
func (c Command) Caveat() string {
	caveat := c.resultCaveat()
	if caveat != "" && c.RetryNote != "" {
		return caveat + "; " + c.RetryNote
	}
	return caveat + c.RetryNote
}

func (c Command) resultCaveat() string {
	if c.Status != Completed {
		return ""
	}
	switch result := Parsed(c.Result); {
	case isBroadcast(c, result) && !isTrue(result.Get("confirmed")):
		return "broadcast, but not confirmed by the worker: " + broadcastCondition(c.Action)
	case c.Action == "cancel_task":
		return c.cancelCaveat(result)
	case c.Action == "restart_worker" && result.Get("restarted_via").StrEqual("self_exit"):
		return "the agent's own process exits, whichever worker was named; its supervisor has to start it again"
	case c.Action == "submit_task" || c.Action == "retry_task" || c.Action == "bulk_retry":
		return c.enqueueCaveat(result)
	}
	return ""
}

func broadcastCondition(action string) string {
	switch action {
	case "restart_worker": // as an earlier version has stored it
		return restartSetting
	case "rate_limit":
		return "one with worker_disable_rate_limits = True ignores it"
	case "pool_shrink":
		return "Celery removes only processes that are idle"
	}
	return "one with worker_enable_remote_control = False ignores it"
}

func (c Command) enqueueCaveat(result rawjson.Value) string {
	engine, ok := result.Get("engine").Str()
	if !ok {
		engine = c.RetryEngine
	}
	switch payload := Parsed(c.Payload); {
	case engine == "rq" && !payload.Get("eta").IsAbsent():
		return "RQ starts a delayed job only if a worker runs with --with-scheduler"
	case engine == "huey" && !payload.Get("eta").IsAbsent():
		return "Huey's consumer drops a task that the agent has delayed"
	case engine == "huey" && !payload.Get("queue").IsAbsent():
		return "Huey has one queue, so the agent ignored the one that was named"
	case c.Action != "submit_task" && !c.ByServer:
		return retry.Caveat(engine)
	}
	return ""
}

// Warning is the risk that the command carries; "" is none.
func (c Command) Warning() string {
	if c.OfLostTask {
		return task.LostRetryWarning
	}
	return ""
}
