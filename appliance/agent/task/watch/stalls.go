package watch

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

const (
	// StallAfter is how long due tasks must have waited in a queue, with none of its tasks ending.
	StallAfter = 5 * time.Minute
	// LongRunFactor times the longest run of its name is how long a running task explains that others wait.
	LongRunFactor = 2
	// firstRunTime is how long it does without an earlier run. The alert then still comes within ten minutes.
	firstRunTime = 8 * time.Minute
	// maxTrustedLimit bounds the time limit that stands in for an earlier run.
	maxTrustedLimit = time.Hour
	// MaxStallTasks bounds the held tasks and the running ones that one check reads.
	MaxStallTasks = 1000
)

// StalledQueue is a queue whose due tasks wait while none ends.
type StalledQueue struct {
	task.Queue
	Since        time.Time
	Queued, Held int64         // due tasks in the broker, and those that workers have prefetched
	Running      *RunningTask  // the oldest, if possible of a name that has run before; nil if none is known to run
	LongestRun   time.Duration // of tasks with that one's name; 0: none is known
	Online, Down []task.Worker // that may consume it; Down has only those that left when it stopped
}

// RunningTask is a started task that nothing shows to have left its worker.
type RunningTask struct {
	ID                          uuid.UUID
	TaskID                      string
	Engine, Name, Queue, Worker string // the last two may be unknown
	StartedAt                   time.Time
}

// queueWatch has what one check knows of a project.
type queueWatch struct {
	tx        store.Reader
	projectNo int64
	queues    []task.Queue
	workers   []task.Worker
	held      []heldTask // that have been due for StallAfter
	ends      trend.QueueEnds
}

func newQueueWatch(tx store.Reader, projectNo int64) (w *queueWatch, err error) {
	w = &queueWatch{tx: tx, projectNo: projectNo}
	w.queues, err = queuesSeenSince(tx, projectNo, tx.Now().Add(-task.OutageShown))
	if err != nil || len(w.queues) == 0 {
		return w, err
	}
	w.held, err = overdueHeldTasks(tx, projectNo)
	return w, err
}

// StalledQueues finds them among the queues that were seen in the last day. While nothing has waited for long, it reads no more than that.
func StalledQueues(tx store.Reader, projectNo int64, b *task.Backlog) ([]StalledQueue, error) {
	if b.Pending() {
		return nil, nil
	}
	w, err := newQueueWatch(tx, projectNo)
	if err != nil {
		return nil, err
	}
	standsStill := func(q task.Queue) bool { return standsStill(&q, tx.Now()) }
	if len(w.held) == 0 && !slices.ContainsFunc(w.queues, standsStill) {
		return nil, nil
	}
	if w.ends, err = trend.EndsSince(tx, projectNo, tx.Now().Add(-StallAfter)); err != nil {
		return nil, err
	}
	if w.workers, err = task.RecentWorkers(tx, projectNo); err != nil {
		return nil, err
	}
	var stalled []StalledQueue
	for _, q := range w.queues {
		if s := w.waitingIn(q); s.Queued+s.Held > 0 {
			stalled = append(stalled, s)
		}
	}
	return w.unexplained(stalled)
}

// standsStill reports whether tasks have waited in the broker for StallAfter, and its counts have shown none being taken.
func standsStill(q *task.Queue, now time.Time) bool {
	return optional.Value(q.PendingCount) > 0 && !q.StillSince.IsZero() && now.Sub(q.StillSince) >= StallAfter
}

// showsEveryTake reports whether the broker's counts change with each task that a worker takes, as those of Celery on Redis do.
// Elsewhere a queue also looks still while it grows faster than it is consumed.
func showsEveryTake(q *task.Queue) bool { return q.Engine == engine.Celery && q.ReservedCount != nil }

// waitingIn counts the tasks that wait in a queue, unless some have ended there.
func (w *queueWatch) waitingIn(q task.Queue) StalledQueue {
	s := StalledQueue{Queue: q}
	isStill := standsStill(&q, w.tx.Now())
	isProven := isStill && showsEveryTake(&q)
	// Celery's events name no queue by default, so such an end may be of this one.
	if w.ends.Of(q.Engine, q.Name) > 0 || w.ends.Of(q.Engine, "") > 0 && !isProven {
		return s
	}
	if isStill {
		s.Queued, s.Since = *q.PendingCount, q.StillSince
	}
	for _, t := range w.held {
		if mayHold(&q, &t) {
			s.addHeld(&t)
		}
	}
	if s.Held > 0 {
		s.Queued = optional.Value(q.PendingCount)
	}
	if showsEveryTake(&q) { // after the visibility timeout, Redis puts prefetched tasks back into the queue
		s.Held = min(s.Held, *q.ReservedCount)
	}
	return s
}

func (s *StalledQueue) addHeld(t *heldTask) {
	s.Held++
	s.Since = clock.Earlier(cmp.Or(s.Since, t.dueAt), t.dueAt)
}

// mayHold reports whether a prefetched task counts for the queue. Only the broker can vouch for one of an unknown queue, or from
// before a gap.
func mayHold(q *task.Queue, t *heldTask) bool {
	if showsEveryTake(q) {
		return t.queue == q.Name || t.queue == ""
	}
	return q.Engine == engine.Celery && t.queue == q.Name && !t.beforeGap
}

// unexplained leaves out the queues that wait for a long job, and those whose ends would not be reported.
func (w *queueWatch) unexplained(suspects []StalledQueue) (stalled []StalledQueue, err error) {
	if len(suspects) == 0 {
		return nil, nil
	}
	runs, err := w.currentRuns()
	if err != nil {
		return nil, err
	}
	observed, err := workersAreObserved(w.tx, w.projectNo)
	if err != nil {
		return nil, err
	}
	now := w.tx.Now()
	for _, s := range suspects {
		c := consumersOf(w.workers, s.Engine, s.Name)
		s.Online = slices.Concat(c.taking, c.maybe)
		own := runs.of(&s, c.others)
		hearsEnds := observed && (len(own) > 0 || !slices.ContainsFunc(s.Online, mayHideEnds))
		isProven := standsStill(&s.Queue, now) && showsEveryTake(&s.Queue)
		isBusy, err := w.anyInSoloTask(s.Online)
		if err != nil {
			return nil, err
		}
		if !hearsEnds && !isProven || slices.ContainsFunc(own, runs.isOnTime) || isBusy {
			continue
		}
		runs.blame(&s, own)
		s.Down = c.downSince(s.Since)
		stalled = append(stalled, s)
	}
	return stalled, nil
}

// anyInSoloTask reports whether one of the workers is busy, and has been for no longer than one of its tasks may take.
func (w *queueWatch) anyInSoloTask(workers []task.Worker) (bool, error) {
	for _, worker := range workers {
		if worker.OfflineReason != agent.EndBusy {
			continue
		}
		names, err := namesRunBy(w.tx, w.projectNo, worker.Name)
		if err != nil {
			return false, err
		}
		longest, err := trend.LongestRuns(w.tx, w.projectNo, names)
		allowed := firstRunTime
		for _, run := range longest {
			allowed = max(allowed, allowedRun(run))
		}
		if err != nil || w.tx.Now().Sub(*worker.OfflineSince) < allowed {
			return true, err
		}
	}
	return false, nil
}

// downSince returns the workers that left when a queue's trouble began, or later.
func (c consumers) downSince(began time.Time) []task.Worker {
	return slices.DeleteFunc(c.gone, func(w task.Worker) bool { return !w.Down() || began.Sub(*w.OfflineSince) > StallAfter })
}

// currentRuns is a project's running tasks, and how long they may take.
type currentRuns struct {
	now    time.Time
	tasks  []RunningTask
	usual  map[string]trend.UsualRun // by task name
	limits map[string]time.Duration  // by worker
}

func (w *queueWatch) currentRuns() (*currentRuns, error) {
	running, err := runningTasks(w.tx, w.projectNo)
	if err != nil {
		return nil, err
	}
	usual, err := trend.UsualRuns(w.tx, w.projectNo, NamesOf(running))
	if err != nil {
		return nil, err
	}
	limits, err := w.timeLimits()
	if err != nil {
		return nil, err
	}
	return &currentRuns{w.tx.Now(), running, usual, limits}, nil
}

// of returns those that may hold up the queue. The workers in others do not consume it.
func (r *currentRuns) of(s *StalledQueue, others []task.Worker) []RunningTask {
	return slices.DeleteFunc(slices.Clone(r.tasks), func(t RunningTask) bool { return !s.mayRun(&t, others) })
}

func (r *currentRuns) isOnTime(t RunningTask) bool {
	ran, longest := r.now.Sub(t.StartedAt), r.usual[t.Name].Longest
	return ran < allowedRun(longest) || longest == 0 && ran < r.limits[t.Worker]
}

// blame sets the queue's running task to one of the late ones, if there is any.
func (r *currentRuns) blame(s *StalledQueue, late []RunningTask) {
	if len(late) == 0 {
		return
	}
	hasRunBefore := func(t RunningTask) bool { return r.usual[t.Name].Longest > 0 }
	s.Running = &late[max(slices.IndexFunc(late, hasRunBefore), 0)]
	s.LongestRun = r.usual[s.Running.Name].Longest
}

// allowedRun is how long a task may run before it seems to hang, given the longest run of its name or 0.
func allowedRun(longest time.Duration) time.Duration {
	if longest == 0 {
		return firstRunTime
	}
	return max(StallAfter, LongRunFactor*longest)
}

// NamesOf returns the name of each task.
func NamesOf(tasks []RunningTask) (names []string) {
	for _, t := range tasks {
		names = append(names, t.Name)
	}
	return names
}

// timeLimits returns, by worker, the time after which Celery itself ends a task.
func (w *queueWatch) timeLimits() (map[string]time.Duration, error) {
	limits := map[string]time.Duration{}
	for i := range w.workers {
		report, err := task.SelectWorkerReport(w.tx, w.workers[i].ID)
		if err != nil {
			return nil, err
		}
		if report != nil && report.TimeLimit <= maxTrustedLimit.Seconds() {
			limits[w.workers[i].Name] = time.Duration(report.TimeLimit) * time.Second
		}
	}
	return limits, nil
}

// mayRun reports whether a task may be of the queue, or take up one of its workers. Those in others do not consume it.
func (s *StalledQueue) mayRun(t *RunningTask, others []task.Worker) bool {
	isItsWorker := func(w task.Worker) bool { return w.Name == t.Worker }
	listsQueue := func(w task.Worker) bool { return isItsWorker(w) && len(w.Queues) > 0 }
	switch {
	case t.Engine != s.Engine:
		return false
	case t.Queue == "" && showsEveryTake(&s.Queue) && !s.StillSince.IsZero() && t.StartedAt.Sub(s.StillSince) > maxClockSkew:
		return false // it was taken from another queue
	case t.Queue == "":
		return !slices.ContainsFunc(others, isItsWorker)
	}
	return t.Queue == s.Name || slices.ContainsFunc(s.Online, listsQueue)
}

// mayHideEnds reports whether the worker may run tasks unreported, as Celery's do without -E.
func mayHideEnds(w task.Worker) bool {
	return !w.EventsOffSince.IsZero() || w.Engine == engine.Celery && !w.ByStream && w.Processed == 0
}

// waitsSince returns when the task was first received for the attempt that has not started yet. Redis delivers a prefetched task
// again after each visibility timeout, also to the worker that has it.
func (t *heldTask) waitsSince() time.Time {
	since := t.updatedAt
	for _, s := range slices.Backward(t.steps().Steps) {
		if s.Kind != history.Received {
			break
		}
		since = clock.Earlier(since, time.UnixMicro(s.Heard))
	}
	return since
}

// overdueHeldTasks returns the tasks that have been due for StallAfter with a Celery worker that is there or shutting down, and that
// no rate limit is known to hold back.
func overdueHeldTasks(tx store.Reader, projectNo int64) (overdue []heldTask, err error) {
	until := tx.Now().Add(-StallAfter)
	held, err := tasksHeldSince(tx, projectNo, until)
	held = slices.DeleteFunc(held, func(t heldTask) bool { return t.dueAt.After(until) })
	if err != nil || len(held) == 0 {
		return nil, err
	}
	holders, err := loadHolders(tx, projectNo)
	if err != nil {
		return nil, err
	}
	mayHaveETA, room := map[string][]heldTask{}, map[string]int64{} // by holder; an agent does not report ETAs
	for _, t := range held {
		h, err := holders.of(&t)
		if err != nil {
			return nil, err
		}
		workers := holders.mayHave(h, t.queue)
		switch {
		case h.isGone && !h.isStopping, slices.ContainsFunc(workers, func(w task.Worker) bool { return limitsRateOf(&w, t.name) }):
		case t.steps().StreamHeardLastReceipt():
			gap, err := task.GapAfter(tx, projectNo, t.updatedAt)
			if err != nil {
				return nil, err
			}
			t.beforeGap = gap != nil
			overdue = append(overdue, t)
		case len(workers) > 0 && !slices.ContainsFunc(workers, func(w task.Worker) bool { return !reportedAfter(&w).After(t.waitsSince()) }):
			mayHaveETA[h.name], room[h.name] = append(mayHaveETA[h.name], t), 0
			for _, w := range workers {
				room[h.name] += mostTasksWithETA(&w)
			}
		}
	}
	for name, tasks := range mayHaveETA {
		if int64(len(tasks)) > room[name] {
			overdue = append(overdue, tasks...)
		}
	}
	return overdue, nil
}
