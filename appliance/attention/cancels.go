package attention

import (
	"regexp"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
)

// plainRef matches what is safe to paste into a shell. The application chooses a task's id.
var plainRef = regexp.MustCompile(`^\w[\w.:-]*$`)

func (v survey) missedCancels() error {
	missed, err := task.MissedCancels(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	for _, m := range missed {
		ref := m.Engine + ":" + m.TaskID
		c := Concern{Key: "cancel-" + v.project.ID.String() + "-" + ref, ID: m.CommandID, Name: m.Name, Since: m.RanAt,
			Detail: "the cancel did not keep " + ref + " from running, and its state is " + m.State,
		}
		c.links = map[string]string{"engine": m.Engine, "task_id": m.TaskID, "task_name": m.Name}
		if plainRef.MatchString(ref) {
			c.Next = "signalbox tasks explain " + ref
		}
		v.add(condition.CancelMissed, c)
	}
	return err
}
