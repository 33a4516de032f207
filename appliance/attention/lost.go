package attention

import (
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// Kinds of concerns that are no triggers of notifications.
const (
	TaskOrphaned notify.Trigger = "task_orphaned"
	RuleChanged  notify.Trigger = "automation_review"
)

func (v survey) lost() error {
	if err := v.missing(task.Lost, notify.TaskLost); err != nil {
		return err
	}
	return v.missing(task.Orphaned, TaskOrphaned)
}

// missing makes one line of the project's lost or orphaned tasks. One that nobody retries stays so, and is listed for a day.
func (v survey) missing(state string, kind notify.Trigger) error {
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
	v.add(Concern{Key: state + "-" + v.project.ID.String(), Kind: kind, Level: Failing, Of: "project", ID: v.project.ID,
		Title: human.Plural(s.Tasks, "task was", "tasks were") + " " + state, Detail: andOthers(s.Name, s.Names) + ", on " + andOthers(s.Worker, s.Workers),
		Next: "signalbox tasks list --state " + state, Count: s.Tasks, Since: s.First, LastAt: s.Last})
	return nil
}

func (v survey) rulesToReview() error {
	rules, err := rule.ToReview(v.tx, v.project.No)
	for _, r := range rules {
		v.add(Concern{Key: "review-" + r.ID.String(), Kind: RuleChanged, Level: Waiting, Of: "rule", ID: r.ID, Name: r.Name,
			Title: "automation rule " + r.Name + " retries fewer tasks since the upgrade", Detail: rule.ReviewNotice,
			Next: "signalbox rules update " + r.ID.String() + " --unknown-outcome=false", Count: 1, Since: r.UpdatedAt})
	}
	return err
}
