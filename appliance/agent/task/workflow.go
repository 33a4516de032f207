package task

import (
	"time"

	"signalbox/appliance/kit/human"
)

// Celery's agent retries a task by sending its name and arguments again, without the chain or chord that it belonged to.
const (
	// RunsAlone goes with every Celery retry, because the first step of a workflow looks like any other task.
	RunsAlone = "a Celery retry runs the task alone: if it is a step of a chain or chord, the remaining steps do not run"
	// StepRunsAlone goes with the retry of a known step: see SQLIsStep.
	StepRunsAlone = "a retry runs that step alone: the rest of its chain and the callback of its chord do not run. " +
		"To finish the workflow, start it again from your application"
)

// StepsWarning goes with the preview and the result of a retry of that many known steps; "" for none.
func StepsWarning(steps int) string {
	if steps == 0 {
		return ""
	}
	return human.Plural(steps, "task is a step", "tasks are steps") + " of a workflow, and " + StepRunsAlone + "."
}

// RetryCaveat is what a retry on the engine leaves undone; "" is nothing.
func RetryCaveat(engine string) string {
	if engine == "celery" {
		return RunsAlone
	}
	return ""
}

// timeSteps sets how long each task of a tree waited and ran. A worker reports a task only when it takes it from the queue, but the
// task was queued by the time that its parent ended.
func timeSteps(nodes []Node) {
	ended := make(map[string]*time.Time, len(nodes))
	for _, n := range nodes {
		ended[n.TaskID] = n.FinishedAt
	}
	for i := range nodes {
		n := &nodes[i]
		queued := n.ReceivedAt
		if n.ParentTaskID != nil {
			if end := ended[*n.ParentTaskID]; end != nil && (queued == nil || end.Before(*queued)) {
				queued = end
			}
		}
		n.WaitMS = millisBetween(queued, n.StartedAt)
		if n.RuntimeMS == nil { // agents report it only with a success
			n.RuntimeMS = millisBetween(n.StartedAt, n.FinishedAt)
		}
	}
}

// millisBetween is nil unless both times are known. Different clocks may have taken them, so it is never negative.
func millisBetween(from, to *time.Time) *int64 {
	if from == nil || to == nil {
		return nil
	}
	return new(max(0, to.Sub(*from).Milliseconds()))
}
