package notify

import (
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// TaskLost collects a task that is lost or orphaned. Those of one worker make one message.
func (s *Service) TaskLost(tx *store.Tx, projectNo int64, t *task.LostTask) error {
	state := task.Orphaned
	if t.IsLost() {
		state = task.Lost
	}
	return s.Collect(tx, Occurrence{ProjectNo: projectNo, Trigger: TaskLost, Name: t.Name, GroupKey: state + " " + t.Worker,
		Title: "task " + t.Name + " " + t.Fate(), Detail: t.Assessment(), At: t.LostAt,
		Links: map[string]string{"engine": t.Engine, "task_id": t.TaskID, "task_name": t.Name, "worker": t.Worker, "state": state}})
}
