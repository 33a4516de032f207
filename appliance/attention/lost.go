package attention

import (
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// TaskLost is the kind of concern for lost tasks. Automation rules have a trigger of the same name.
const TaskLost notify.Trigger = "task_lost"

// lost makes one line of the project's lost tasks. One that nobody retries stays lost, so it is listed for a day.
func (v survey) lost() error {
	s, err := task.UnretriedLost(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	if err != nil || s.Tasks == 0 {
		return err
	}
	andOthers := func(one string, n int64) string {
		if n > 1 {
			return one + " and " + human.Plural(n-1, "other", "others")
		}
		return one
	}
	v.add(Concern{Key: "lost-" + v.project.ID.String(), Kind: TaskLost, Level: Failing, Of: "project", ID: v.project.ID,
		Title: human.Plural(s.Tasks, "task was", "tasks were") + " lost", Detail: andOthers(s.Name, s.Names) + ", on " + andOthers(s.Worker, s.Workers),
		Next: "signalbox tasks list --state lost", Count: s.Tasks, Since: s.First, LastAt: s.Last})
	return nil
}
