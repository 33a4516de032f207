package retry

import (
	"cmp"
	"time"
)

// Why a retry is refused although it would repeat no work. These are not stored.
const (
	TaskExpired          State = "expired"
	TaskChangedArguments State = "changed_arguments" // Celery's own retries may have changed them, and the first message is not known
	TaskInChord          State = "chord"
	TaskHasSteps         State = "step"        // it can only be rebuilt, and steps wait for it
	TaskOtherQueue       State = "other_queue" // it can only be rebuilt, and would then run on another queue
	TaskNoMessage        State = "no_message"  // it can only be rebuilt, and the project has no agent
)

// Wish is what a request says about how to retry.
type Wish struct {
	Edited  bool // it changes the task, as with other arguments
	Rebuild bool // the user accepts a rebuilt retry that is known to differ
}

// Method says how a task is retried. An exact retry sends Celery's failed message again. Any other is rebuilt by an agent.
type Method struct {
	Exact   bool
	Refusal State // "": none
}

// Method decides. Every way to retry asks it.
func (t Terms) Method(now time.Time, wish Wish) Method {
	var differs State
	switch {
	case t.HasExpired(now):
		differs = TaskExpired
	case t.MayHaveChanged && !wish.Edited:
		differs = TaskChangedArguments
	case t.InChord:
		differs = TaskInChord
	case t.HasMessage && !wish.Edited:
		return Method{Exact: true}
	case !t.HasAgent:
	case t.Role() == Step:
		differs = TaskHasSteps
	case t.OtherQueue != "" && t.IsCelery:
		differs = TaskOtherQueue
	}
	if wish.Rebuild {
		differs = ""
	}
	if !t.HasAgent {
		differs = cmp.Or(differs, TaskNoMessage)
	}
	return Method{Refusal: differs}
}

// IsExact reports whether a retry that changes nothing is an exact one.
func (t Terms) IsExact(now time.Time) bool { return t.Method(now, Wish{}).Exact }

// CanBeRebuilt reports whether Wish.Rebuild lifts a refusal.
func (s State) CanBeRebuilt() bool { return s != TaskNoMessage && retryRefusals[s] != "" }

var retryRefusals = map[State]string{
	TaskExpired:          "the `expires` time that its sender set has passed",
	TaskChangedArguments: "Celery's own retries may have changed its arguments, and its first message is not known",
	TaskInChord:          "it is a member of a chord, whose callback would not run",
	TaskHasSteps:         "steps of a chain wait for it, and a rebuilt retry would not run them",
	TaskOtherQueue:       "a rebuilt retry would run on another queue",
	TaskNoMessage:        "the project has no agent to rebuild it",
}

var leftOutCauses = map[string]string{"too_large": "was over 1 MiB", "queue_full": "did not fit into the queue of reports"}

// Refusal explains why Method refuses, in a clause.
func (t Terms) Refusal(s State) string {
	text := retryRefusals[s]
	switch {
	case s == TaskOtherQueue:
		return "a rebuilt retry would run on the queue " + t.OtherQueue
	case s != TaskNoMessage || !t.IsCelery || t.HasMessage:
		return text
	case t.IsControlled && t.HasNotFailed:
		return "only a task that has failed has a stored message, and " + text + ". Send it again from your application"
	case t.LeftOut != "":
		return "its message " + cmp.Or(leftOutCauses[t.LeftOut], "could not be read") + " and was left out, and " + text
	}
	return "its message is not stored, and " + text + ". " + ExactRetryNeeds
}

// ExactRetryNeeds is the advice for a project that has no exact retries.
const ExactRetryNeeds = "An exact retry needs `import signalbox_celery` in the worker before the task fails " +
	"(`signalbox workers module` prints it), and control of the broker (`signalbox brokers set --control`)"
