package attention

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/notify"
	"signalbox/store"
)

func (v survey) lost() error {
	stranded, err := task.StrandedSince(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	if err != nil {
		return err
	}
	v.listStranded(stranded)
	if err := v.listLostSteps(); err != nil {
		return err
	}
	if err := v.lossesByWorker(stranded); err != nil {
		return err
	}
	if err := v.missing(task.Lost, condition.TaskLost); err != nil {
		return err
	}
	if err := v.missing(task.Orphaned, condition.TaskOrphaned); err != nil {
		return err
	}
	if err := v.cutOff(); err != nil {
		return err
	}
	if err := v.overdue(stranded); err != nil {
		return err
	}
	if err := v.missing(task.Received, condition.TaskLost); err != nil {
		return err
	}
	return v.missing(task.Unknown, condition.TaskLost)
}

// listStranded makes a line for each dead worker whose prefetched tasks wait. The alert about its lost tasks has them too.
func (v survey) listStranded(all []task.Stranded) {
	for _, s := range all {
		if s.Overdue == s.Tasks { // They have a line of their own.
			continue
		}
		c := Concern{Key: task.Received + "-" + uuid.NewSHA1(v.project.ID, []byte(s.Worker)).String(), ID: v.project.ID, Level: condition.Waiting,
			Name: s.Worker, Count: s.Tasks, Since: s.Since, Detail: s.Outlook(v.tx.Now())}
		c.Title = human.Plural(s.Tasks, "prefetched task waits", "prefetched tasks wait") + " to be delivered again, on Redis by default until about " +
			task.RedeliveredBy(s.LastReceipt)
		c.Next = s.ListCommand()
		v.list(condition.TaskLost, c)
	}
}

// listLostSteps keeps the retry of a lost task from passing for the end of its workflow. The message that closes the loss has it too.
func (v survey) listLostSteps() error {
	if v.watching {
		return nil
	}
	steps, err := task.RetriedLostSteps(v.tx, v.project.No, "", v.tx.Now().Add(-overFor))
	if err != nil || steps.Steps == 0 {
		return err
	}
	v.list(condition.TaskLost, Concern{Key: task.UndoneFilter + "-" + v.project.ID.String(), ID: v.project.ID, Count: int64(steps.Steps), Since: steps.Since,
		Title: "lost tasks were retried; " + steps.Summary(), Detail: steps.Warning() + " " + task.SettleWorkflows(v.project.Slug), Next: listUndone})
	return nil
}

const listUndone = "signalbox tasks list --undone"

// missing makes one line of the project's tasks in a state. One that nobody retries stays so, and is listed for a day.
// The key begins with the state, by which the console links to the tasks.
func (v survey) missing(state string, row *condition.Condition) error {
	since := v.tx.Now().Add(-overFor)
	s, err := task.UnretriedLost(v.tx, v.project.No, state, since)
	if err != nil || s.Tasks == 0 {
		return err
	}
	c := Concern{Key: state + "-" + v.project.ID.String(), ID: v.project.ID, Next: "signalbox tasks list --state " + state,
		Count: s.Tasks, Since: s.First, LastAt: s.Last}
	c.links = map[string]string{"state": state}
	c.group, c.catchAllsOnly = state, true
	isCase := false
	switch state {
	case task.Received:
		c.Title = human.Plural(s.Tasks, "task", "tasks") + " may never run"
		c.Detail = andOthers(s.Name, s.Names) + ": received by a worker, and then passed over. " +
			"Signalbox cannot tell whether the broker will deliver them again or has lost them"
		c.Next += " --until " + rawjson.FormatTime(s.Last) // Leaves out what workers have just received.
		c.passes, c.delay, isCase = true, v.src.OfflineGrace, true
		c.causes, err = v.outagesOfEngine(broker.Celery)
		if err != nil {
			return err
		}
	case task.Unknown:
		c.Title = human.Plural(s.Tasks, "task", "tasks") + " may not have run"
		c.Detail = andOthers(s.Name, s.Names) + ": gone from the queue without being seen to start"
		c.Next = "signalbox tasks list --state " + task.MayNotHaveRun
		losses, err := task.BrokerLosses(v.tx, v.project.No, since)
		if err != nil {
			return err
		}
		if len(losses) > 0 {
			c.Detail += ". What happened is unknown: more tasks are gone than the workers are known to have started, " +
				"so the broker may have lost them, or a worker dropped them as it stopped"
			c.stage, c.stageGrows, isCase = stageAt(losses[0]), true, true
			c.causes = []notify.CaseID{v.brokerCase(broker.Celery), v.refusalCase(broker.Celery)}
		} else {
			c.Detail += ". Signalbox cannot tell whether they ran unheard or the broker lost them, so this raises no alert"
		}
	default:
		c.Title = human.Plural(s.Tasks, "task was", "tasks were") + " " + task.LossLabel(state)
		c.Next = "signalbox tasks list --state " + lostFilter(state)
		c.Detail = andOthers(s.Name, s.Names) + ", on " + andOthers(s.Worker, s.Workers)
	}
	if s.BeforeRestore > 0 {
		c.Detail += ". " + task.UnknownAfterRestore(s.BeforeRestore)
	}
	v.addEntry(row, c)
	if isCase {
		v.addCase(row, c)
	}
	return nil
}

// cutOff makes one line of the tasks that were running on a worker that went around a gap in Celery's events. They may have finished,
// so only needs_attention rules hear of them.
func (v survey) cutOff() error {
	s, err := task.UnretriedCutOff(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	if err != nil || s.Tasks == 0 {
		return err
	}
	c := Concern{Key: task.UndoneFilter + "-cut-off-" + v.project.ID.String(), ID: v.project.ID, Next: listUndone,
		Count: s.Tasks, Since: s.First, LastAt: s.Last}
	c.Title = human.Plural(s.Tasks, "task", "tasks") + " may not have finished"
	c.Detail = andOthers(s.Name, s.Names) + ": started on " + andOthers(s.Worker, s.Workers) + ", whose process is gone. " +
		"Celery's events had a gap, so it is not known how the work ended"
	if s.BeforeRestore > 0 {
		c.Detail += ". " + task.UnknownAfterRestore(s.BeforeRestore)
	}
	c.links = map[string]string{"state": task.Unknown}
	c.group, c.catchAllsOnly = "cut_off", true
	c.stage, c.stageGrows = stageAt(s.Last), true
	down, err := task.DownWorkers(v.tx, v.project.No)
	if err != nil {
		return err
	}
	// One worker's outage says nothing about the tasks of another.
	if i := slices.IndexFunc(down, func(w task.Worker) bool { return w.Name == s.Worker }); i >= 0 && s.Workers == 1 {
		c.causes = []notify.CaseID{caseOf(condition.WorkerOffline, down[i].ID)}
	}
	v.addEntry(condition.TaskLost, c)
	v.addCase(condition.TaskLost, c)
	return nil
}

// lostFilter is what people type to list the Lost or Orphaned tasks.
func lostFilter(state string) string {
	if state == task.Lost {
		return state
	}
	return task.FilterWord(state)
}

func andOthers(one string, n int64) string {
	if n > 1 {
		return one + " and " + human.Plural(n-1, "other", "others")
	}
	return one
}

// stageAt is a stage that grows with the time.
func stageAt(t time.Time) string { return fmt.Sprintf("%020d", t.UnixMicro()) }

// outagesOfEngine returns the cases of an engine's broker and of its workers that are down.
func (v survey) outagesOfEngine(engine string) ([]notify.CaseID, error) {
	causes := []notify.CaseID{v.brokerCase(engine), v.refusalCase(engine)}
	down, err := task.DownWorkers(v.tx, v.project.No)
	for i := range down {
		if down[i].Engine == engine {
			causes = append(causes, caseOf(condition.WorkerOffline, down[i].ID))
		}
	}
	return causes, err
}

func (v survey) lossKey(worker string) string {
	return "loss-" + uuid.NewSHA1(v.project.ID, []byte(worker)).String()
}

// lossesByWorker makes one case of a worker's lost and orphaned tasks, because its restart turns the second kind into the first.
func (v survey) lossesByWorker(stranded []task.Stranded) error {
	if !v.watching {
		return nil
	}
	projectNo := v.project.No
	losses, err := task.UnretriedLostByWorker(v.tx, projectNo, v.tx.Now().Add(-overFor))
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
		c.Title = human.Plural(loss.Tasks, "task was", "tasks were") + " lost on worker " + loss.Worker + reason + ": " + andOthers(loss.Name, loss.Tasks)
		c.stage, c.stageGrows = stageAt(loss.Last), true
		c.links = map[string]string{"engine": loss.Engine, "task_id": loss.TaskID, "task_name": loss.Name, "worker": loss.Worker, "state": state}
		if i := slices.IndexFunc(workers, func(w task.Worker) bool { return w.Name == loss.Worker }); i >= 0 {
			loop, err := v.crashLoopKey(&workers[i])
			if err != nil {
				return err
			}
			c.causes = []notify.CaseID{caseOf(condition.WorkerOffline, workers[i].ID), {Condition: condition.WorkerCrashLoop.Name, Key: loop}}
		}
		outlook := ""
		if i := slices.IndexFunc(stranded, func(s task.Stranded) bool { return s.Worker == loss.Worker }); i >= 0 {
			c.Title += "; " + human.Plural(stranded[i].Tasks, "more waits", "more wait") + " to be delivered again"
			outlook = stranded[i].Outlook(v.tx.Now())
		}
		c.complete = func(tx store.Reader, x *notify.Case) error {
			assessment, err := loss.Assessment(tx)
			x.Wording.Detail = strings.TrimSpace(assessment + "\n" + outlook)
			x.Occurrence.Detail = x.Wording.Detail
			return err
		}
		v.addCase(condition.TaskLost, c)
	}
	return nil
}

// endOfLoss gives no all-clear, since a retry does not show that the work is done.
func (v survey) endOfLoss(x notify.Subject) (notify.Ending, error) {
	if hasLasted(x, overFor, v.src.Clock.Now()) {
		return expired, nil
	}
	detail := "Each lost task has been heard of again, retried, cancelled or deleted."
	stranded, err := task.StrandedSince(v.tx, x.ProjectNo, v.tx.Now().Add(-overFor))
	if err != nil {
		return notify.Ending{}, err
	}
	for _, s := range stranded {
		if s.Worker == x.Links["worker"] {
			detail += " " + human.Plural(s.Tasks, "prefetched task has", "prefetched tasks have") + " still not run. " + s.Outlook(v.tx.Now())
		}
	}
	ending := removed("", detail)
	steps, err := task.RetriedLostSteps(v.tx, x.ProjectNo, x.Links["worker"], v.tx.Now().Add(-overFor))
	if steps.Steps > 0 {
		ending.Title = "lost tasks were retried; " + steps.Summary()
		ending.Detail += " " + steps.Warning() + " " + task.SettleWorkflows(v.project.Slug)
		ending.Next = listUndone + " --project " + human.ShellWord(v.project.Slug)
	}
	return ending, err
}

func (v survey) rulesToReview() error {
	rules, err := rule.ToReview(v.tx, v.project.No)
	for _, r := range rules {
		v.add(condition.AutomationReview, Concern{Key: "review-" + r.ID.String(), ID: r.ID, Name: r.Name,
			Detail: rule.ReviewNotice, Since: r.UpdatedAt})
	}
	return err
}
