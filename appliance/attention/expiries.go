package attention

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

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
	last      task.Expiries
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
func latestSeries(expiries []task.Expiries, runs runsByMinute) (s expirySeries) {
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
	byName, err := task.ExpiriesSince(v.tx, v.project.No, v.expiryWindowStart())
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

func (v survey) expiringTask(s *expirySeries) (err error) {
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
	c.follows, err = v.pastOutages(last.Engine)
	v.add(condition.TasksExpired, c)
	return err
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
		return notify.Ending{}, err
	}
	byName, err := task.ExpiriesSince(v.tx, v.project.No, x.Since.Truncate(time.Minute))
	var tasks int64
	lastAt := x.LastAt
	for _, e := range byName[name] {
		tasks, lastAt = tasks+e.Tasks, e.LastAt
	}
	if !runs[name].showRecovery(lastAt, now) {
		return notify.Ending{}, err
	}
	return recovered(tasksNamed(name)+" no longer expire",
		"Others have run, and none has expired for "+human.Span(recoveryQuiet)+". The "+strconv.FormatInt(tasks, 10)+
			" that expired do not run unless you send them again."), err
}
