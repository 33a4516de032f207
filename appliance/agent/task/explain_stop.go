package task

import (
	"regexp"

	"signalbox/appliance/agent/engine"
)

// plainID matches the task ids that can be pasted into a shell.
var plainID = regexp.MustCompile(`^\w[\w.:-]*$`)

func (e *explanation) pastableID() string {
	if !plainID.MatchString(e.Task.TaskID) {
		return "TASK_ID"
	}
	return e.Task.TaskID
}

func cancelCommand(task, project string) string {
	return "`signalbox tasks cancel " + task + " --project " + project + "`"
}

// howToStop names the command that stops a running Celery task. Signalbox can send one only through an agent.
func (e *explanation) howToStop() string {
	id := e.pastableID()
	if e.hasAgent {
		return cancelCommand("celery:"+id, e.project)
	}
	return "`celery -A APP control terminate SIGKILL " + id + "`"
}

func (e *explanation) loopAdvice() string {
	if e.Task.Engine != engine.Celery {
		return "Check the worker's log. To end the loop, fix the task or remove it from its queue."
	}
	return "Check the worker's log. To end the loop, run " + e.howToStop() + "."
}

// hangAdvice is for a task that has run long enough to stall its queue.
func (e *explanation) hangAdvice() string {
	const restart = "kill its worker and start it again: a warm shutdown would wait for the task."
	switch {
	case e.Task.StartedAt == nil || e.now.Sub(*e.Task.StartedAt) < StallAfter:
		return ""
	case e.Task.Engine != engine.Celery:
		return "If it hangs, " + restart
	}
	return "If it hangs, stop it with " + e.howToStop() + ". With the solo or threads pool, " + restart
}
