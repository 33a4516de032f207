package attention

import (
	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// overdue makes one line of the tasks that Redis keeps reserved for workers that no longer have them.
func (v survey) overdue(stranded []task.Stranded) error {
	s, lastReceipt, err := task.OverdueSince(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	if err != nil || s.Tasks == 0 {
		return err
	}
	c := Concern{Key: task.UndoneFilter + "-overdue-" + v.project.ID.String(), ID: v.project.ID, Next: listUndone,
		Count: s.Tasks, Since: s.First, LastAt: s.Last}
	c.Title = human.Plural(s.Tasks, "task is", "tasks are") + " overdue"
	c.Detail = andOthers(s.Name, s.Names) + ": still reserved for a worker that has ended or lost its connection. " +
		task.RedeliveryOutlook(lastReceipt, v.tx.Now())
	c.links = map[string]string{"state": task.Received}
	unannounced, err := task.CountUnannouncedOverdue(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	if err != nil {
		return err
	}
	if unannounced > 0 {
		c.Detail += " " + task.UnannouncedWarning
	}
	if unannounced == s.Tasks {
		c.links["state"] = task.Pending
	}
	c.group, c.catchAllsOnly = "overdue", true
	if c.causes, err = v.outagesOfEngine(broker.Celery); err != nil {
		return err
	}
	var reported int64
	var losses []notify.CaseID
	for _, w := range stranded {
		reported += w.Overdue
		losses = append(losses, notify.CaseID{Condition: condition.TaskLost.Name, Key: v.lossKey(w.Worker)})
	}
	if reported >= s.Tasks { // The alerts about their workers' lost tasks count them all.
		c.causes = append(c.causes, losses...)
	}
	v.addEntry(condition.TaskLost, c)
	v.addCase(condition.TaskLost, c)
	return nil
}
