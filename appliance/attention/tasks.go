package attention

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// hangingTasks has one case for a task name, which the oldest of its tasks describes.
func (v survey) hangingTasks() error {
	hanging, err := watch.HangingTasks(v.tx, v.project.No, v.src.Backlog)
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

func (v survey) hangConcern(t *watch.HangingTask, n int64) Concern {
	c := Concern{Key: "hanging-" + v.project.ID.String() + "-" + t.Name, ID: t.ID, Name: t.Name, Count: n, Since: t.StartedAt}
	c.Title, c.Detail = describeHang(t, n, v.tx.Now())
	c.links = taskLinks(t.Engine, t.TaskID, t.Name)
	c.Next = nextForTask(&t.RunningTask)
	for _, q := range t.Queues {
		if t.Queue == "" || t.Queue == q.Name {
			c.causes = append(c.causes, caseOf(condition.QueueStalled, q.ID))
		}
	}
	return c
}

func describeHang(t *watch.HangingTask, n int64, now time.Time) (title, detail string) {
	title = fmt.Sprintf("task %s seems to hang on %s: it has been running for %s", t.Name, task.WorkerPhrase(t.Worker), human.Span(now.Sub(t.StartedAt)))
	if n > 1 {
		title += "; " + human.Plural(n-1, "more task of that name does", "more tasks of that name do") + " too"
	}
	return title, "it usually takes at most " + human.Span(t.LongestRun) + ". Tasks that the worker has prefetched may wait behind it"
}

func (v survey) endOfHang(x notify.Subject) (notify.Ending, error) {
	engine, id := x.Links["engine"], x.Links["task_id"]
	isRunning, err := watch.IsRunning(v.tx, x.ProjectNo, engine, id)
	if isRunning || err != nil {
		return notKnownYet, err
	}
	state, _, err := history.StateAndRepeats(v.tx, x.ProjectNo, engine, id)
	title := "task " + x.Links["task_name"] + " no longer hangs"
	switch {
	case state == task.Success:
		return recovered(title, "It has succeeded."), err
	case task.Terminal(state):
		return removed(title, "It has failed, or was cancelled."), err
	}
	return removed("task "+x.Links["task_name"]+" is no longer known to be running", "No result of it was reported."), err
}

func (v survey) repeatingTasks() error {
	tasks, err := history.RepeatingTasks(v.tx, v.project.No)
	for _, t := range tasks {
		c := Concern{Key: "repeating-" + v.project.ID.String() + "-" + t.Name, ID: t.ID, Name: t.Name, Count: t.Tasks,
			Since: t.FirstAt, LastAt: t.LastAt}
		if t.Loops() {
			c.Title, c.Detail = fmt.Sprintf("task %s keeps starting: %d times without a result", t.Name, t.Starts), history.LoopCause
		} else {
			c.Title = fmt.Sprintf("task %s ran %d times instead of once", t.Name, t.Successes)
			c.Detail = history.DuplicateCause + " " + history.DuplicateAdvice
		}
		if t.Tasks > 1 {
			c.Title += "; " + human.Plural(t.Tasks-1, "more task of that name repeats", "more tasks of that name repeat")
		}
		c.links, c.Next = taskLinks(t.Engine, t.TaskID, t.Name), explainTask(t.Engine, t.TaskID)
		v.add(condition.TaskRepeating, c)
	}
	return err
}

// endOfRepeats calls it a recovery only if the looping task has succeeded. Nothing shows that a cause of duplicates is fixed.
func (v survey) endOfRepeats(x notify.Subject) (notify.Ending, error) {
	state, r, err := history.StateAndRepeats(v.tx, x.ProjectNo, x.Links["engine"], x.Links["task_id"])
	title := "task " + x.Links["task_name"] + " no longer repeats"
	switch {
	case state == "":
		return removed(title, "The task was deleted."), err
	case r.Starts == 0:
		return removed(title, "Later reports show that its starts were retries or replacements."), err
	case !r.Loops() || !task.Terminal(state):
		return removed(title, "No task of that name has repeated for "+human.Span(history.RepeatsShown)+"."), err
	case state == task.Success:
		return recovered(title, fmt.Sprintf("It succeeded after %d starts.", r.Starts)), err
	case state == task.Revoked:
		return removed(title, "It was cancelled, or has expired."), err
	default:
		return removed(title, fmt.Sprintf("It failed after %d starts.", r.Starts)), err
	}
}

func (v survey) missedCancels() error {
	missed, err := retry.MissedCancels(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	for _, m := range missed {
		ref := m.Engine + ":" + m.TaskID
		c := Concern{Key: "cancel-" + v.project.ID.String() + "-" + ref, ID: m.CommandID, Name: m.Name, Since: m.RanAt,
			Detail: "the cancel did not keep " + ref + " from running, and its state is " + m.State,
		}
		c.links, c.Next = taskLinks(m.Engine, m.TaskID, m.Name), explainTask(m.Engine, m.TaskID)
		v.add(condition.CancelMissed, c)
	}
	return err
}

// failedBulkRetries reports the tasks that agents could not retry. A bulk retry runs in the background, so nobody may be watching.
func (v survey) failedBulkRetries() error {
	ended, err := selectBulkRetriesWithFailures(v.tx, v.project.No, v.tx.Now().Add(-overFor))
	listed := map[string]bool{} // ids of tasks
	for _, b := range ended {
		left, err := selectLeftByBulkRetry(v.tx, v.project.No, b.id)
		if err != nil {
			return err
		}
		if left.tasks == 0 {
			continue
		}
		c := Concern{ID: b.id, Name: left.name, Count: left.tasks, Since: b.endedAt, Detail: left.name + ": " + left.why}
		c.Title = fmt.Sprintf("a bulk retry has failed for %d of %s, such as %s", left.tasks, human.Count(b.total, "task"), left.name)
		c.hidden = !slices.ContainsFunc(left.ids, func(id string) bool { return !listed[id] }) // a later one has failed for the same
		v.add(condition.BulkRetryFailed, c)
		for _, id := range left.ids {
			listed[id] = true
		}
	}
	return err
}

func (v survey) endOfBulkRetry(x notify.Subject) (notify.Ending, error) {
	left, err := selectLeftByBulkRetry(v.tx, v.project.No, x.ID)
	found, err := store.Found(err)
	if !found || left.tasks > 0 {
		return expired, err
	}
	return removed("the tasks that a bulk retry had left have been retried", ""), nil
}

const (
	// manyExpired is more than a deploy usually costs. It does not apply to periodic tasks, which expire so as not to pile up.
	manyExpired = 50
	// A task is starved once starvedExpiries have expired over starvedFor, and none has run in between.
	starvedExpiries = 3
	starvedFor      = 15 * time.Minute
	// expiryWindow is how far back they are counted.
	expiryWindow = time.Hour
)

// expirySeries is the expiries of one task name since it last recovered.
type expirySeries struct {
	tasks     int64
	firstAt   time.Time
	last      watch.Expiries
	isStarved bool
}

// runsByMinute counts the tasks that have succeeded or failed.
type runsByMinute struct {
	from    time.Time
	minutes []trend.Outcomes
}

// between counts from the minute of one time through that of the other.
func (r runsByMinute) between(from, until time.Time) int64 {
	index := func(t time.Time) int { return min(max(int(t.Sub(r.from)/time.Minute), 0), len(r.minutes)) }
	first := index(from)
	return sumOf(r.minutes[first:max(first, index(until.Add(time.Minute)))]).Total()
}

// showRecovery asks for a run, since a task that is no longer sent expires no more either. A backlog ends within the minute of its
// last expiry, so runs in that minute count.
func (r runsByMinute) showRecovery(lastExpiry, at time.Time) bool {
	return at.Sub(lastExpiry) >= recoveryQuiet && r.between(lastExpiry, at) > 0
}

// latestSeries takes the expiries of one name, the oldest first.
func latestSeries(expiries []watch.Expiries, runs runsByMinute) (s expirySeries) {
	var withoutRun int64
	var withoutRunSince time.Time
	for _, e := range expiries {
		if s.tasks == 0 || runs.showRecovery(s.last.LastAt, e.LastAt) {
			s = expirySeries{firstAt: e.LastAt}
		}
		if s.tasks == 0 || runs.between(s.last.LastAt, e.LastAt) > 0 {
			withoutRun, withoutRunSince = 0, e.LastAt
		}
		withoutRun += e.Tasks
		s.tasks += e.Tasks
		s.last = e
		s.isStarved = s.isStarved || withoutRun >= starvedExpiries && e.LastAt.Sub(withoutRunSince) >= starvedFor
	}
	return s
}

func (v survey) expiryWindowStart() time.Time {
	return v.tx.Now().Add(-expiryWindow).Truncate(time.Minute)
}

// recentRuns reads those of the names. Tasks without a name may be of any kind, so all runs count for them.
func (v survey) recentRuns(names []string) (map[string]runsByMinute, error) {
	window := trend.Range{Since: v.expiryWindowStart(), Step: time.Minute}
	outcomes, err := trend.OutcomesOf(v.tx, v.project.No, names, window)
	if err == nil && slices.Contains(names, "") {
		outcomes[""], err = trend.AllOutcomes(v.tx, v.project.No, window)
	}
	runs := map[string]runsByMinute{}
	for name, minutes := range outcomes {
		runs[name] = runsByMinute{window.Since, minutes}
	}
	return runs, err
}

func (v survey) expiringTasks() error {
	byName, err := watch.ExpiriesSince(v.tx, v.project.No, v.expiryWindowStart())
	if err != nil || len(byName) == 0 {
		return err
	}
	names := slices.Sorted(maps.Keys(byName))
	runs, err := v.recentRuns(names)
	for i := 0; err == nil && i < len(names); i++ {
		s := latestSeries(byName[names[i]], runs[names[i]])
		if !runs[names[i]].showRecovery(s.last.LastAt, v.tx.Now()) {
			err = v.expiringTask(&s)
		}
	}
	return err
}

func (v survey) expiringTask(s *expirySeries) error {
	last := &s.last
	if !s.isStarved {
		isPeriodic, err := isScheduled(v.tx, v.project.No, last.Name)
		if err != nil || isPeriodic || s.tasks < manyExpired {
			return err
		}
	}
	c := Concern{Key: "expired-" + v.project.ID.String() + "-" + last.Name, ID: last.ID, Name: last.Name, Count: s.tasks,
		Since: s.firstAt, LastAt: last.LastAt}
	c.Title = strconv.FormatInt(s.tasks, 10) + " " + tasksNamed(last.Name) + " expired before they ran"
	if last.Queue != "" {
		c.Title += ", in queue " + last.Queue
	}
	c.Detail = "No worker started them before their `expires` time, so they were discarded"
	if last.Name == "" {
		c.Detail += ". Celery's events name such tasks only with `task_send_sent_event`"
	}
	if plainRef.MatchString(last.Name) {
		c.Next = condition.TasksExpired.Remedy + " --name " + last.Name
	}
	c.group, c.sharesCause = last.Queue, true
	c.links = map[string]string{"engine": last.Engine, "task_id": last.TaskID, "task_name": last.Name, "queue": last.Queue}
	v.add(condition.TasksExpired, c)
	return nil
}

func tasksNamed(name string) string {
	if name == "" {
		return "tasks"
	}
	return name + " tasks"
}

func (v survey) endOfExpiries(x notify.Subject) (notify.Ending, error) {
	name, now := x.Links["task_name"], v.tx.Now()
	if hasLasted(x, overFor, now) {
		return expired, nil
	}
	runs, err := v.recentRuns([]string{name})
	if err != nil || !runs[name].showRecovery(x.LastAt, now) {
		return notKnownYet, err
	}
	byName, err := watch.ExpiriesSince(v.tx, v.project.No, x.Since.Truncate(time.Minute))
	var tasks int64
	lastAt := x.LastAt
	for _, e := range byName[name] {
		tasks, lastAt = tasks+e.Tasks, e.LastAt
	}
	if !runs[name].showRecovery(lastAt, now) {
		return notKnownYet, err
	}
	return recovered(tasksNamed(name)+" no longer expire",
		"Others have run, and none has expired for "+human.Span(recoveryQuiet)+". The "+strconv.FormatInt(tasks, 10)+
			" that expired do not run unless you send them again."), err
}
