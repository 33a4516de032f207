package task

import (
	"time"

	"signalbox/appliance/kit/human"
)

// RetryTerms is what a Celery retry does not keep of its task. It is a new message, with the arguments from the result backend.
type RetryTerms struct {
	ExpiresAt       time.Time // of the task, or of one whose retries led to it; zero if none is known
	ArgumentsAtRisk bool      // the task could change its arguments before Celery stored them
	OtherQueue      string    // where the retry may run instead of the task's queue; "" if nothing suggests that
}

// QueueMove is the queue of a task and the different one of its retry; zero if there is no move.
type QueueMove struct{ From, To string }

func (m QueueMove) String() string { return "queue " + m.To + " instead of " + m.From }

// KeepQueueAdvice says how to prevent a QueueMove.
const KeepQueueAdvice = "The agent cannot set a retry's queue. In Celery, only `task_routes` can"

// HasExpired reports whether the task's sender no longer wants it to run.
func (t RetryTerms) HasExpired(now time.Time) bool {
	return !t.ExpiresAt.IsZero() && now.After(t.ExpiresAt)
}

// RetryDoubts counts the tasks whose retry may not be the run that their sender asked for.
type RetryDoubts struct {
	Expired         int
	ArgumentsAtRisk int
	OtherQueue      int
	Repeated        int // see AddRepeated
}

// Add counts a task.
func (d *RetryDoubts) Add(t RetryTerms, now time.Time) {
	if t.HasExpired(now) {
		d.Expired++
	}
	if t.ArgumentsAtRisk {
		d.ArgumentsAtRisk++
	}
	if t.OtherQueue != "" {
		d.OtherQueue++
	}
}

// Warnings has a sentence for each doubt. Whatever offers a retry to a person shows them first.
func (d RetryDoubts) Warnings() (warnings []string) {
	if d.Repeated > 0 {
		warnings = append(warnings, repeatedWarning(d.Repeated))
	}
	if d.Expired > 0 {
		warnings = append(warnings, human.Count(d.Expired, "task")+wouldRunLate)
	}
	if d.ArgumentsAtRisk > 0 {
		warnings = append(warnings, human.Count(d.ArgumentsAtRisk, "task")+mayGetChangedArguments)
	}
	if d.OtherQueue > 0 {
		warnings = append(warnings, human.Count(d.OtherQueue, "task")+mayLeaveQueue+". "+KeepQueueAdvice+".")
	}
	return warnings
}

// RetryWarnings is RetryDoubts.Warnings for one task.
func RetryWarnings(pastExpiry, argumentsAtRisk bool, otherQueue string) (warnings []string) {
	if pastExpiry {
		warnings = append(warnings, "This task"+wouldRunLate)
	}
	if argumentsAtRisk {
		warnings = append(warnings, "This task"+mayGetChangedArguments)
	}
	if otherQueue != "" {
		warnings = append(warnings, "This task"+mayLeaveQueue+", "+otherQueue+". "+KeepQueueAdvice+".")
	}
	return warnings
}

const (
	wouldRunLate           = " would run after the `expires` time that the sender set."
	mayLeaveQueue          = " may be retried on another queue"
	mayGetChangedArguments = " had a list or dict as an argument. If a task changed one while it ran, its retry gets the changed value. " +
		"To prevent that for later failures, add keep_arguments from `signalbox workers show WORKER` to your Celery app."
)
