package task

import (
	"signalbox/appliance/agent/engine"
	"signalbox/store"
)

// NameMayBeLabel reports whether only Celery's events have reported the task's receipt. That event has the shadow name of a task
// that was given one.
func (t RetryTarget) NameMayBeLabel(tx store.Reader) (bool, error) {
	head, err := findTask(tx, t.ProjectNo, t.Engine, t.TaskID)
	if err != nil || t.Engine != engine.Celery || head.ReceivedAt == nil || head.History == nil {
		return false, err
	}
	return !historyOf(t.Engine, &head).hasAgentReceipt(), nil
}
