package attention

import (
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// lost lists a project's tasks by what is known of them, and announces them by worker.
func (v survey) lost() error {
	return errors.Join(v.lossesByWorker(), v.missing(task.Lost, condition.TaskLost), v.missing(task.Orphaned, condition.TaskOrphaned),
		v.missing(task.Received, condition.TaskLost), v.missing(task.Unknown, condition.TaskLost), v.cutOff(),
		v.listAwaitingVerdict(), v.listLostSteps())
}

// listAwaitingVerdict notifies nobody, since a warm shutdown looks the same. The loss of these tasks will.
func (v survey) listAwaitingVerdict() error {
	s, err := watch.AwaitingVerdict(v.tx, v.project.No)
	if err != nil || s.Tasks == 0 {
		return err
	}
	v.list(condition.TaskOrphaned, Concern{Key: task.Started + "-" + v.project.ID.String(), ID: v.project.ID, Level: condition.Waiting,
		Count: s.Tasks, Since: s.First, Next: "signalbox tasks list --state started",
		Title:  "the outcome of " + human.Count(s.Tasks, "task") + " is not known yet",
		Detail: andOthers(s.Name, s.Names) + ": started on " + andOthers(s.Worker, s.Workers) + ", which is offline, shutting down or was restarted"})
	return nil
}

// listLostSteps keeps the retry of a lost task from passing for the end of its workflow. The message that closes the loss has it too.
func (v survey) listLostSteps() error {
	steps, err := watch.RetriedLostSteps(v.tx, v.project.No, "", v.tx.Now().Add(-overFor))
	if err != nil || steps.Steps == 0 {
		return err
	}
	v.list(condition.TaskLost, Concern{Key: retry.UndoneFilter + "-" + v.project.ID.String(), ID: v.project.ID, Count: int64(steps.Steps), Since: steps.Since,
		Title: "lost tasks were retried; " + steps.Summary(), Detail: steps.Warning() + " " + retry.SettleWorkflows(v.project.Slug), Next: listUndone})
	return nil
}

// eventsInFlight is how long the receipt of a task that has just left its queue may take to be stored.
const eventsInFlight = 15 * time.Second

const listUndone = "signalbox tasks list --undone"

// missing makes one line of the project's tasks in a state. One that nobody retries stays so, and is listed for a day.
// The key begins with the state, by which the console links to the tasks.
func (v survey) missing(state string, row *condition.Condition) error {
	since := v.tx.Now().Add(-overFor)
	s, err := watch.UnretriedLost(v.tx, v.project.No, state, since)
	if err != nil || s.Tasks == 0 {
		return err
	}
	c := Concern{Key: state + "-" + v.project.ID.String(), ID: v.project.ID, Next: "signalbox tasks list --state " + state,
		Count: s.Tasks, Since: s.First, LastAt: s.Last}
	c.links = map[string]string{"state": state}
	c.group, c.catchAllsOnly = state, true
	switch state {
	case task.Received:
		c.Key, c.Next = retry.UndoneFilter+"-overdue-"+v.project.ID.String(), listUndone
		c.Title = human.Plural(s.Tasks, "task is", "tasks are") + " overdue"
		c.Detail = andOthers(s.Name, s.Names) + ": taken by a worker that has ended or lost its broker. " + watch.OverdueOutlook
		c.group = "overdue"
		if c.causes, c.passes, err = v.outagesThatHold(s.Tasks); err != nil {
			return err
		}
	case task.Unknown:
		c.Title = human.Plural(s.Tasks, "task", "tasks") + " may not have run"
		c.Detail = andOthers(s.Name, s.Names) + ": gone from the queue without being seen to start"
		c.Next = "signalbox tasks list --state " + task.MayNotHaveRun
		loss, err := watch.LastBrokerLoss(v.tx, v.project.No, since)
		if err != nil {
			return err
		}
		if loss.IsZero() {
			c.Detail += ". They may have run while Signalbox was stopped, so this raises no alert"
			c.listedOnly = true
			break
		}
		c.Detail += ". What happened is unknown: the broker may have lost them, a worker dropped them, or they ran in a gap of Celery's events"
		c.grows, c.delay = true, eventsInFlight
		c.causes = v.brokerCases(broker.Celery)
	default:
		c.listedOnly = true
		c.Title = human.Plural(s.Tasks, "task was", "tasks were") + " " + task.LossLabel(state)
		c.Next = "signalbox tasks list --state " + lostFilter(state)
		c.Detail = andOthers(s.Name, s.Names) + ", on " + andOthers(s.Worker, s.Workers)
	}
	if s.BeforeRestore > 0 {
		c.Detail += ". " + retry.UnknownAfterRestore(s.BeforeRestore)
	}
	v.add(row, c)
	return nil
}

// outagesThatHold returns the cases of Celery's broker and of its workers that are down, and whether the prefetched tasks that
// their alerts name are as many as the overdue ones.
func (v survey) outagesThatHold(overdue int64) (causes []notify.CaseID, nameAll bool, err error) {
	causes = v.brokerCases(broker.Celery)
	workers, err := task.RecentWorkers(v.tx, v.project.No)
	for i := 0; err == nil && i < len(workers); i++ {
		var held watch.Holdings
		if w := &workers[i]; w.Engine == broker.Celery && (w.State == "offline" || w.Down()) {
			held, err = watch.HoldingsOf(v.tx, v.project.No, w)
			causes, overdue = append(causes, caseOf(condition.WorkerOffline, w.ID)), overdue-held.Prefetched
		}
	}
	return causes, overdue <= 0, err
}

// cutOff makes one line of the tasks that were running on a worker that went around a gap in Celery's events. They may have finished,
// so only needs_attention rules hear of them.
func (v survey) cutOff() error {
	s, err := watch.UnretriedCutOff(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	if err != nil || s.Tasks == 0 {
		return err
	}
	c := Concern{Key: retry.UndoneFilter + "-cut-off-" + v.project.ID.String(), ID: v.project.ID, Next: listUndone,
		Count: s.Tasks, Since: s.First, LastAt: s.Last}
	c.Title = human.Plural(s.Tasks, "task", "tasks") + " may not have finished"
	c.Detail = andOthers(s.Name, s.Names) + ": started on " + andOthers(s.Worker, s.Workers) + ", whose process is gone. " +
		"Celery's events had a gap, so it is not known how the work ended"
	if s.BeforeRestore > 0 {
		c.Detail += ". " + retry.UnknownAfterRestore(s.BeforeRestore)
	}
	c.links = map[string]string{"state": task.Unknown}
	c.group, c.catchAllsOnly = "cut_off", true
	c.grows = true
	down, err := watch.DownWorkers(v.tx, v.project.No)
	if err != nil {
		return err
	}
	// One worker's outage says nothing about the tasks of another.
	if i := slices.IndexFunc(down, func(w task.Worker) bool { return w.Name == s.Worker }); i >= 0 && s.Workers == 1 {
		c.causes = []notify.CaseID{caseOf(condition.WorkerOffline, down[i].ID)}
	}
	v.add(condition.TaskLost, c)
	return nil
}

// lostFilter is what people type to list the Lost or Orphaned tasks.
func lostFilter(state string) string {
	if state == task.Lost {
		return state
	}
	return task.FilterWord(state)
}

func (v survey) lossKey(worker string) string {
	return "loss-" + uuid.NewSHA1(v.project.ID, []byte(worker)).String()
}

// lossesByWorker makes one case of a worker's lost and orphaned tasks, because its restart turns the second kind into the first.
func (v survey) lossesByWorker() error {
	projectNo := v.project.No
	losses, err := watch.UnretriedLostByWorker(v.tx, projectNo, v.tx.Now().Add(-overFor))
	if err != nil || len(losses) == 0 {
		return err
	}
	workers, err := task.RecentWorkers(v.tx, projectNo)
	if err != nil {
		return err
	}
	for _, loss := range losses {
		state, reason := task.Orphaned, " ("+task.LossReason(task.Orphaned)+")"
		if loss.Lost > 0 {
			state, reason = task.Lost, "" // they may be of both kinds, and the detail has the evidence
		}
		c := Concern{Key: v.lossKey(loss.Worker), ID: v.project.ID, Name: loss.Name,
			Next: "signalbox tasks list --state " + lostFilter(state), Count: loss.Tasks, Since: loss.First, LastAt: loss.Last}
		c.Title = human.Plural(loss.Tasks, "task was", "tasks were") + " lost on " + task.WorkerPhrase(loss.Worker) + reason + ": " + andOthers(loss.Name, loss.Tasks)
		c.grows, c.hidden = true, true
		c.links = map[string]string{"engine": loss.Engine, "task_id": loss.TaskID, "task_name": loss.Name, "worker": loss.Worker, "state": state}
		if i := slices.IndexFunc(workers, func(w task.Worker) bool { return w.Name == loss.Worker }); i >= 0 {
			loop, err := v.crashLoopKey(&workers[i])
			if err != nil {
				return err
			}
			c.atOnce = workers[i].IsConfirmedDown // like its worker's alert, which has waited for it
			c.causes = []notify.CaseID{caseOf(condition.WorkerOffline, workers[i].ID), {Condition: condition.WorkerCrashLoop.Name, Key: loop}}
		}
		c.complete = func(tx store.Reader, x *notify.Case) (err error) {
			x.Detail, err = loss.Assessment(tx)
			return err
		}
		v.add(condition.TaskLost, c)
	}
	return nil
}

// endOfLoss gives no all-clear, since a retry does not show that the work is done.
func (v survey) endOfLoss(x notify.Subject) (notify.Ending, error) {
	// The restart of its worker has a task judged again, and until then it is not listed as lost.
	if s, err := watch.AwaitingVerdict(v.tx, x.ProjectNo); err != nil || s.Tasks > 0 {
		return notKnownYet, err
	}
	ending := removed("", "Each lost task has been heard of again, retried, cancelled or deleted, or its outcome is now unknown.")
	steps, err := watch.RetriedLostSteps(v.tx, x.ProjectNo, x.Links["worker"], v.tx.Now().Add(-overFor))
	if steps.Steps > 0 {
		ending.Title = "lost tasks were retried; " + steps.Summary()
		ending.Detail += " " + steps.Warning() + " " + retry.SettleWorkflows(v.project.Slug)
		ending.Next = listUndone + " --project " + human.ShellWord(v.project.Slug)
	}
	return ending, err
}
