package attention

import (
	"signalbox/appliance/agent/task"
)

// nextForStall leads to the task that blocks a queue, or else to a worker that should take from it. "" leaves the row's remedy.
func nextForStall(q *task.StalledQueue) string {
	switch {
	case q.Running != nil:
		return nextForTask(q.Running)
	case len(q.Online) == 1:
		return "signalbox workers show " + q.Online[0].ID.String()
	}
	return ""
}

func nextForTask(t *task.RunningTask) string {
	if ref := t.Engine + ":" + t.TaskID; plainRef.MatchString(ref) {
		return "signalbox tasks explain " + ref
	}
	return "signalbox tasks list --state started"
}
