package shape

import "signalbox/appliance/agent/task"

// LossReason says why the task is shown as lost; "" if it is not.
func (t Task) LossReason() string { return lossReason(t.LostAt, t.Orphaned) }

// LossReason says why the task is shown as lost; "" if it is not.
func (t TaskBrief) LossReason() string { return lossReason(t.LostAt, t.Orphaned) }

func lossReason(lostAt *Time, orphaned bool) string {
	switch {
	case lostAt != nil:
		return task.LossReason(task.Lost)
	case orphaned:
		return task.LossReason(task.Orphaned)
	}
	return ""
}
