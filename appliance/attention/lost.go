package attention

import (
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
)

func (v survey) lost() error {
	if err := v.missing(task.Lost, condition.TaskLost); err != nil {
		return err
	}
	return v.missing(task.Orphaned, condition.TaskOrphaned)
}

// missing makes one line of the project's lost or orphaned tasks. One that nobody retries stays so, and is listed for a day.
func (v survey) missing(state string, c *condition.Condition) error {
	s, err := task.UnretriedLost(v.tx, v.project.No, state, v.tx.Now().Add(-overFor))
	if err != nil || s.Tasks == 0 {
		return err
	}
	andOthers := func(one string, n int64) string {
		if n > 1 {
			return one + " and " + human.Plural(n-1, "other", "others")
		}
		return one
	}
	detail := andOthers(s.Name, s.Names) + ", on " + andOthers(s.Worker, s.Workers)
	if s.BeforeRestore > 0 {
		detail += ". " + task.UnknownAfterRestore(s.BeforeRestore)
	}
	v.add(c, Concern{Key: state + "-" + v.project.ID.String(), ID: v.project.ID,
		Title: human.Plural(s.Tasks, "task was", "tasks were") + " " + state, Detail: detail,
		Count: s.Tasks, Since: s.First, LastAt: s.Last})
	return nil
}

func (v survey) rulesToReview() error {
	rules, err := rule.ToReview(v.tx, v.project.No)
	for _, r := range rules {
		v.add(condition.AutomationReview, Concern{Key: "review-" + r.ID.String(), ID: r.ID, Name: r.Name,
			Detail: rule.ReviewNotice, Since: r.UpdatedAt})
	}
	return err
}
