package task

import (
	"strings"
	"time"

	"signalbox/appliance/kit/human"
)

// Celery's agent retries a task by sending its name and arguments again, without the chain or chord that it belonged to.
const (
	// RunsAlone goes with the retry of a task whose Role is unknown.
	RunsAlone = "a Celery retry runs the task alone: if it is a step of a chain or chord, the remaining steps do not run"
	// StepRunsAlone goes with the retry of a known step: see SQLIsStep.
	StepRunsAlone = "a retry runs that step alone: the rest of its chain and the callback of its chord do not run. " +
		"If steps remain, start those from your application: starting the whole workflow again repeats the earlier ones"
	// LikelyStepRunsAlone goes with the retry of a LikelyStep.
	LikelyStepRunsAlone = "successful runs of the same name have sent further tasks, but a retry does not continue a chain or chord. " +
		"Tasks that it sent before it failed are sent again. If the retry sends no task itself, start the remaining steps from your application"
)

// The marks that markStepsRecipe puts into a traceback.
const (
	workflowMark = "(later steps did not run)"
	lastStepMark = "(no steps follow)"
)

// markStepsRecipe uses the traceback, because that reaches Signalbox both through the agent and through Celery's events.
const markStepsRecipe = `@task_failure.connect
def mark_steps(sender, einfo, **_):  # or the first step of a chain or chord looks like any other task
    if sender.request.chain or sender.request.chord or sender.request.callbacks:
        einfo.traceback = einfo.traceback.replace("\n", "\n  ` + workflowMark + `\n", 1)
    elif sender.request.parent_id:
        einfo.traceback = einfo.traceback.replace("\n", "\n  ` + lastStepMark + `\n", 1)`

// StepsWarning goes with the preview and the result of a retry of that many steps, of which some are only likely; "" for none.
func StepsWarning(steps, likely int) string {
	var parts []string
	if known := steps - likely; known > 0 {
		parts = append(parts, human.Plural(known, "task is a step", "tasks are steps")+" of a workflow, and "+StepRunsAlone+".")
	}
	if likely > 0 {
		parts = append(parts, human.Plural(likely, "task may be the first step", "tasks may be first steps")+" of a workflow: "+
			LikelyStepRunsAlone+".")
	}
	return strings.Join(parts, " ")
}

// Warning follows a name for the task; "" unless it is a known or likely step.
func (r Role) Warning() string {
	switch r {
	case Step:
		return "is a step of a workflow, and " + StepRunsAlone
	case LikelyStep:
		return "may be the first step of a workflow: " + LikelyStepRunsAlone
	}
	return ""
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
