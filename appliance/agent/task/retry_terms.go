package task

import (
	"time"

	"signalbox/appliance/kit/human"
)

// RetryTerms is what a Celery retry does not keep of its task. It is a new message, with the arguments from the result backend.
type RetryTerms struct {
	ExpiresAt       time.Time // of the task, or of one whose retries led to it; zero if none is known
	ArgumentsAtRisk bool      // the task could change its arguments before Celery stored them
}

// HasExpired reports whether the task's sender no longer wants it to run.
func (t RetryTerms) HasExpired(now time.Time) bool {
	return !t.ExpiresAt.IsZero() && now.After(t.ExpiresAt)
}

// RetryDoubts counts the tasks whose retry may not be the run that their sender asked for.
type RetryDoubts struct {
	Expired         int
	ArgumentsAtRisk int
}

// Add counts a task.
func (d *RetryDoubts) Add(t RetryTerms, now time.Time) {
	if t.HasExpired(now) {
		d.Expired++
	}
	if t.ArgumentsAtRisk {
		d.ArgumentsAtRisk++
	}
}

// Warnings has a sentence for each doubt. Whatever offers a retry to a person shows them first.
func (d RetryDoubts) Warnings() (warnings []string) {
	if d.Expired > 0 {
		warnings = append(warnings, human.Count(d.Expired, "task")+wouldRunLate)
	}
	if d.ArgumentsAtRisk > 0 {
		warnings = append(warnings, human.Count(d.ArgumentsAtRisk, "task")+mayGetChangedArguments)
	}
	return warnings
}

// RetryWarnings is RetryDoubts.Warnings for one task.
func RetryWarnings(pastExpiry, argumentsAtRisk bool) (warnings []string) {
	if pastExpiry {
		warnings = append(warnings, "This task"+wouldRunLate)
	}
	if argumentsAtRisk {
		warnings = append(warnings, "This task"+mayGetChangedArguments)
	}
	return warnings
}

const (
	wouldRunLate           = " would run after the `expires` time that the sender set."
	mayGetChangedArguments = " had a list or dict as an argument. If a task changed one while it ran, its retry gets the changed value. " +
		"To prevent that for later failures, add keep_arguments from `signalbox workers show WORKER` to your Celery app."
)
