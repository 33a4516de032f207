package attention

import (
	"signalbox/appliance/agent/task"
)

// nextForStall leads to the task that blocks a queue, or else to a worker that should take from it. "" leaves the row's remedy.
func (v survey) nextForStall(q *task.StalledQueue) (string, error) {
	if q.Running != nil {
		id, err := q.Running.TaskID(v.tx, v.project.No)
		if ref := q.Running.Engine + ":" + id; plainRef.MatchString(ref) {
			return "signalbox tasks explain " + ref, err
		}
		return "signalbox tasks list --state started", err
	}
	if len(q.Online) == 1 {
		return "signalbox workers show " + q.Online[0].ID.String(), nil
	}
	return "", nil
}
