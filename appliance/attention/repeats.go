package attention

import (
	"context"
	"fmt"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/store"
)

func (v survey) repeatingTasks() error {
	tasks, err := task.RepeatingTasks(v.tx, v.project.No)
	for _, t := range tasks {
		c := Concern{Key: "repeating-" + v.project.ID.String() + "-" + t.Name, ID: t.ID, Name: t.Name, Count: t.Tasks,
			Since: t.FirstAt, LastAt: t.LastAt}
		if t.Loops() {
			c.Title, c.Detail = fmt.Sprintf("task %s keeps starting: %d times without a result", t.Name, t.Starts), task.LoopCause
		} else {
			c.Title = fmt.Sprintf("task %s ran %d times instead of once", t.Name, t.Successes)
			c.Detail = task.DuplicateCause + " " + task.DuplicateAdvice
		}
		if t.Tasks > 1 {
			c.Title += "; " + human.Plural(t.Tasks-1, "more task of that name repeats", "more tasks of that name repeat")
		}
		c.links = map[string]string{"engine": t.Engine, "task_id": t.TaskID, "task_name": t.Name}
		if ref := t.Engine + ":" + t.TaskID; plainRef.MatchString(ref) {
			c.Next = "signalbox tasks explain " + ref
		}
		v.add(condition.TaskRepeating, c)
	}
	return err
}

// repeatEnding calls it a recovery only if the looping task has succeeded. Nothing shows that a cause of duplicates is fixed.
func (v survey) repeatEnding(ctx context.Context, x notify.Subject) (ending notify.Ending, err error) {
	err = v.src.Store.View(ctx, func(tx store.Reader) error {
		state, r, err := task.StateAndRepeats(tx, x.ProjectNo, x.Links["engine"], x.Links["task_id"])
		title := "task " + x.Links["task_name"] + " no longer repeats"
		switch {
		case state == "":
			ending = removed(title, "The task was deleted.")
		case r.Starts == 0:
			ending = removed(title, "Later reports show that its starts were retries or replacements.")
		case !r.Loops() || !task.Terminal(state):
			ending = removed(title, "No task of that name has repeated for "+human.Span(task.RepeatsShown)+".")
		case state == task.Success:
			ending = recovered(title, fmt.Sprintf("It succeeded after %d starts.", r.Starts))
		case state == task.Revoked:
			ending = removed(title, "It was cancelled, or has expired.")
		default:
			ending = removed(title, fmt.Sprintf("It failed after %d starts.", r.Starts))
		}
		return err
	})
	return ending, err
}
