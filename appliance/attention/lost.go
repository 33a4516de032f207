package attention

import (
	"fmt"

	"signalbox/appliance/agent/rule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
)

func (v survey) lost() error {
	if err := v.missing(task.Lost, condition.TaskLost); err != nil {
		return err
	}
	if err := v.missing(task.Orphaned, condition.TaskOrphaned); err != nil {
		return err
	}
	return v.missing(task.Unknown, condition.TaskLost)
}

// missing makes one line of the project's tasks in a state. One that nobody retries stays so, and is listed for a day.
// The key begins with the state, by which the console links to the tasks.
func (v survey) missing(state string, row *condition.Condition) error {
	since := v.tx.Now().Add(-overFor)
	s, err := task.UnretriedLost(v.tx, v.project.No, state, since)
	if err != nil || s.Tasks == 0 {
		return err
	}
	andOthers := func(one string, n int64) string {
		if n > 1 {
			return one + " and " + human.Plural(n-1, "other", "others")
		}
		return one
	}
	c := Concern{Key: state + "-" + v.project.ID.String(), ID: v.project.ID, Next: "signalbox tasks list --state " + state,
		Count: s.Tasks, Since: s.First, LastAt: s.Last}
	if state == task.Unknown {
		c.Title = human.Plural(s.Tasks, "task", "tasks") + " may not have run"
		c.Detail = andOthers(s.Name, s.Names) + ": never seen starting, and gone from the queue after a gap in Celery's events"
		c.links = map[string]string{"state": state}
		losses, err := task.BrokerLosses(v.tx, v.project.No, since)
		if err != nil {
			return err
		}
		if len(losses) > 0 {
			c.Detail += ". What happened is unknown: more tasks are gone than the workers are known to have started, " +
				"so the broker may have lost them"
		}
		for _, loss := range losses {
			c.incidents = append(c.incidents, fmt.Sprintf("%s-%d", c.Key, loss.UnixMicro()))
		}
	} else {
		c.Title = human.Plural(s.Tasks, "task was", "tasks were") + " " + state
		c.Detail = andOthers(s.Name, s.Names) + ", on " + andOthers(s.Worker, s.Workers)
	}
	if s.BeforeRestore > 0 {
		c.Detail += ". " + task.UnknownAfterRestore(s.BeforeRestore)
	}
	v.add(row, c)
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
