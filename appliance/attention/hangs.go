package attention

import (
	"fmt"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// hangingTasks has one case for a task name, which the oldest of its tasks describes.
func (v survey) hangingTasks() error {
	hanging, err := task.HangingTasks(v.tx, v.project.No, v.src.Backlog)
	counts := map[string]int64{}
	for _, t := range hanging {
		counts[t.Name]++
	}
	for _, t := range hanging {
		if n, isFirst := counts[t.Name]; isFirst {
			v.add(condition.TaskHanging, v.hangConcern(&t, n))
			delete(counts, t.Name)
		}
	}
	return err
}

func (v survey) hangConcern(t *task.HangingTask, n int64) Concern {
	c := Concern{Key: "hanging-" + v.project.ID.String() + "-" + t.Name, ID: t.ID, Name: t.Name, Count: n, Since: t.StartedAt}
	c.Title, c.Detail = describeHang(t, n, v.tx.Now())
	c.links = map[string]string{"engine": t.Engine, "task_id": t.TaskID, "task_name": t.Name}
	c.Next = nextForTask(&t.RunningTask)
	for _, q := range t.Queues {
		if t.Queue == "" || t.Queue == q.Name {
			c.causes = append(c.causes, caseOf(condition.QueueStalled, q.ID))
		}
	}
	return c
}

func describeHang(t *task.HangingTask, n int64, now time.Time) (title, detail string) {
	title = fmt.Sprintf("task %s seems to hang on worker %s: it has been running for %s", t.Name, t.Worker, human.Span(now.Sub(t.StartedAt)))
	if n > 1 {
		title += "; " + human.Plural(n-1, "more task of that name does", "more tasks of that name do") + " too"
	}
	return title, "it usually takes at most " + human.Span(t.LongestRun) + ". Tasks that the worker has prefetched may wait behind it"
}

func (v survey) endOfHang(x notify.Subject) (notify.Ending, error) {
	engine, id := x.Links["engine"], x.Links["task_id"]
	isRunning, err := task.IsRunning(v.tx, x.ProjectNo, engine, id)
	if isRunning || err != nil {
		return notify.Ending{}, err
	}
	state, _, err := task.StateAndRepeats(v.tx, x.ProjectNo, engine, id)
	title := "task " + x.Links["task_name"] + " no longer hangs"
	switch {
	case state == task.Success:
		return recovered(title, "It has succeeded."), err
	case task.Terminal(state):
		return removed(title, "It has failed, or was cancelled."), err
	}
	return removed("task "+x.Links["task_name"]+" is no longer known to be running", "No result of it was reported."), err
}
