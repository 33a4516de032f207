package task

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// A Celery worker drops the tasks that it holds when it loses its broker or ends. The broker delivers them again, unless it has lost
// them. Where the server cannot look for them in the broker, it can only see that the workers have moved on without them. Such a task
// is marked as dropped. It may still run, so its state stays Received and no rule hears of it. Any later event voids the mark.

const (
	// droppedCheckEvery is how often agents renew their reports.
	droppedCheckEvery = time.Minute
	// recentStarts is how many of a project's newest tasks show how far its workers have come.
	recentStarts = 1000
)

// droppedWatch finds dropped tasks in two steps. First nothing may explain why a task waits, and then a worker must pass it over.
type droppedWatch struct {
	checkedAt   time.Duration       // by Clock.Elapsed
	searchAfter int64               // no task up to this number needs to be looked at again
	unexplained map[int64]suspicion // by task number
}

type suspicion struct{ since, updatedAt time.Time }

// renewed starts over if there has been news of the task.
func (s suspicion) renewed(t *heldTask, now time.Time) suspicion {
	if s.updatedAt.Equal(t.updatedAt) {
		return s
	}
	return suspicion{now, t.updatedAt}
}

// ripeAt has a margin because receipts are dated by the workers. It also gives the broker time to deliver the task again.
func (s suspicion) ripeAt() time.Time { return s.since.Add(maxClockSkew) }

// heldTask is a task that a worker has received and not started.
type heldTask struct {
	no               int64
	name, queue      string
	updatedAt, dueAt time.Time
	history          []byte

	holder          string // "": not known
	isHolderGone    bool
	isAnnounced     bool      // Celery's events have its receipt, so task events are on
	isHolderUnheard bool      // since a gap
	shutdown        *Shutdown // of its holder; nil: none is under way
	beforeGap       bool      // Celery's events have had a gap since its receipt
}

func (w *LossWatch) checkDropped(ctx context.Context) error {
	d := &w.dropped
	if w.clock.Elapsed()-d.checkedAt < droppedCheckEvery || w.backlog.Pending() {
		return nil
	}
	d.checkedAt = w.clock.Elapsed()
	var found []heldTask
	err := w.st.View(ctx, func(tx store.Reader) (err error) {
		found, err = d.find(tx)
		return err
	})
	if err != nil {
		return err
	}
	for part := range slices.Chunk(found, settledAtOnce) {
		if err := w.st.Update(ctx, "mark dropped tasks", func(tx *store.Tx) error { return markHeld(tx, part, "dropped") }); err != nil {
			return err
		}
	}
	return nil
}

func (d *droppedWatch) find(tx store.Reader) (found []heldTask, err error) {
	byProject, searchAfter, err := selectHeldTasks(tx, d.searchAfter)
	if err != nil {
		return nil, err
	}
	unexplained := map[int64]suspicion{}
	for projectNo, held := range byProject {
		if isLeft, err := isLeftToStream(tx, projectNo); err != nil {
			return nil, err
		} else if isLeft {
			continue
		}
		workers, err := loadHolders(tx, projectNo)
		if err != nil {
			return nil, err
		}
		suspects, err := workers.unexplained(tx, held)
		if err != nil {
			return nil, err
		}
		for _, t := range suspects {
			unexplained[t.no] = d.unexplained[t.no].renewed(&t, tx.Now())
			if workers.havePassed(&t, unexplained[t.no].ripeAt()) {
				found = append(found, t)
			}
		}
	}
	d.searchAfter, d.unexplained = searchAfter, unexplained
	return found, nil
}

// holders are the Celery workers of a project.
type holders struct {
	projectNo int64
	workers   []Worker
	byProcess map[uint32]string    // names
	started   map[string]time.Time // by worker: the latest receipt of a task that it has started
	bornAt    map[string]time.Time // by worker: when its present process began, by its own clock; zero if that is not known
	shutdowns shutdowns
	leftInGap map[string]bool // the names of others, which may have begun a shutdown unheard
}

func loadHolders(tx store.Reader, projectNo int64) (h holders, err error) {
	h.projectNo = projectNo
	if h.workers, err = recentWorkers(tx, projectNo); err != nil {
		return h, err
	}
	h.leftInGap = map[string]bool{}
	for _, w := range h.workers {
		if w.LeftInGap() {
			h.leftInGap[w.Name] = true
		}
	}
	h.workers = slices.DeleteFunc(h.workers, func(w Worker) bool {
		return w.Engine != streamEngine || w.State != "online" && !w.Reconnecting()
	})
	h.bornAt = map[string]time.Time{}
	for i := range h.workers {
		w := &h.workers[i]
		if w.Report, err = selectWorkerReport(tx, w.ID); err != nil {
			return h, err
		}
		if !w.NameSharedSince.IsZero() { // An older process of that name may still run.
			continue
		}
		if _, h.bornAt[w.Name], err = selectProcessOf(tx, w); err != nil {
			return h, err
		}
	}
	if h.byProcess, err = workersByProcess(tx, projectNo); err != nil {
		return h, err
	}
	if h.shutdowns, err = loadShutdowns(tx, projectNo); err != nil {
		return h, err
	}
	h.started, err = latestStartedReceipts(tx, projectNo)
	return h, err
}

// of returns the task's holder or, if that is gone or not known, the workers that may consume its queue.
func (h *holders) of(t *heldTask) []Worker {
	if t.holder == "" || t.isHolderGone {
		c := consumersOf(h.workers, streamEngine, t.queue)
		return slices.Concat(c.taking, c.maybe)
	}
	if i := slices.IndexFunc(h.workers, func(w Worker) bool { return w.Name == t.holder }); i >= 0 {
		return h.workers[i : i+1]
	}
	return nil
}

// unexplained returns the tasks that neither an ETA nor a rate limit is known to hold back.
func (h *holders) unexplained(tx store.Reader, held []heldTask) (suspects []heldTask, err error) {
	processes := processFinder{tx: tx}
	mayHaveETA := map[string][]heldTask{} // by holder
	for _, t := range held {
		steps, err := h.locate(&t, &processes)
		if err != nil {
			return nil, err
		}
		workers := h.of(&t)
		switch {
		case t.shutdown != nil && !t.shutdown.isLate: // It comes back when the shutdown ends.
		case t.isHolderGone:
			suspects = append(suspects, t)
		case slices.ContainsFunc(workers, func(w Worker) bool { return w.limitsRateOf(t.name) }):
		case steps.streamHeardLastReceipt():
			// A worker that has lost its broker leaves a gap. Without one, a rate limit that no agent reports is the likely cause.
			gap, err := gapAfter(tx, h.projectNo, t.updatedAt)
			if err != nil {
				return nil, err
			}
			if gap != nil {
				suspects = append(suspects, t)
			}
		case haveReportedAfter(workers, t.updatedAt):
			mayHaveETA[t.holder] = append(mayHaveETA[t.holder], t)
		}
	}
	return append(suspects, h.tooManyForETAs(mayHaveETA)...), nil
}

// locate finds out which worker has received the task, and returns the task's history.
func (h *holders) locate(t *heldTask, processes *processFinder) (*history, error) {
	steps := historyOf(streamEngine, &Head{History: t.history})
	p, err := processes.of(&watchedTask{LostTask: LostTask{Engine: streamEngine}, history: t.history})
	if err != nil {
		return nil, err
	}
	t.holder = h.byProcess[p.hash]
	isReplaced := false
	receipt := steps.last(func(s *step) bool { return s.kind == stepReceived })
	if t.isAnnounced = receipt != nil && receipt.reportOf(streamReporter) != nil; t.isAnnounced {
		t.holder = cmp.Or(receipt.worker, t.holder)
		isReplaced = !p.connected && time.UnixMicro(receipt.reportOf(streamReporter).at).Before(h.bornAt[t.holder])
	}
	t.isHolderUnheard = h.leftInGap[t.holder]
	t.shutdown = h.shutdowns.holderOf(steps)
	isDisconnected := p.end != "" && p.end != agent.EndServerRestart && !p.connected
	t.isHolderGone = isDisconnected || isReplaced || t.holder != "" && h.of(t) == nil
	return steps, nil
}

// tooManyForETAs returns the tasks of the holders that have more of them than can be waiting for an ETA.
func (h *holders) tooManyForETAs(byHolder map[string][]heldTask) (found []heldTask) {
	for holder, tasks := range byHolder {
		var room int64
		for _, w := range h.of(&heldTask{holder: holder}) {
			room += w.mostTasksWithETA()
		}
		if int64(len(tasks)) > room {
			found = append(found, tasks...)
		}
	}
	return found
}

func haveReportedAfter(workers []Worker, at time.Time) bool {
	return !slices.ContainsFunc(workers, func(w Worker) bool { return !w.reportedAfter().After(at) })
}

func (w *Worker) limitsRateOf(task string) bool {
	return w.Report != nil && slices.Contains(w.Report.RateLimited, task)
}

// havePassed reports whether the task would have started after the time, if it had been with a worker or next in its queue.
func (h *holders) havePassed(t *heldTask, since time.Time) bool {
	hasPassed := func(w Worker) bool {
		// Without task events, every task stays received.
		reportsStarts := w.Processed > 0 || !h.started[w.Name].IsZero() || t.isHolderGone && (t.isAnnounced || len(h.started) > 0)
		hadFreeSlot := w.Report != nil && int64(w.Report.Busy) < optional.Value(w.Concurrency) && w.reportedAfter().After(since)
		return reportsStarts && (hadFreeSlot || w.idleAt.After(since) || h.started[w.Name].After(since))
	}
	workers := h.of(t)
	if t.isHolderGone {
		return slices.ContainsFunc(workers, hasPassed)
	}
	return len(workers) > 0 && !slices.ContainsFunc(workers, func(w Worker) bool { return !hasPassed(w) })
}

// reportedAfter is the earliest time at which the worker's report can have been made; zero if it has none.
func (w *Worker) reportedAfter() time.Time {
	if w.Report == nil || w.Report.HeardAt == 0 {
		return time.Time{}
	}
	return time.UnixMicro(w.Report.HeardAt).Add(-snapshotLifetime)
}

// mostTasksWithETA bounds the tasks that the worker holds until they are due. Celery raises its prefetch count by one for each.
// The command line may override the configured multiplier, so that is believed only if it fits exactly.
func (w *Worker) mostTasksWithETA() int64 {
	if w.Report == nil || w.Report.Prefetch == 0 {
		return waitingWindow
	}
	var conf struct {
		Multiplier int64 `json:"worker_prefetch_multiplier"`
	}
	_ = json.Unmarshal(w.Metadata, &conf) // without it, the wider bound holds
	slots := optional.Value(w.Concurrency)
	switch {
	case w.Report.Prefetch == slots*conf.Multiplier:
		return 0
	case w.Report.Autoscales, w.Report.Prefetch < slots:
		return w.Report.Prefetch
	}
	return w.Report.Prefetch - slots
}

// dropped explains a task that has that mark.
func (e *explanation) dropped() {
	e.conclude(WaitsForUnknown, "Signalbox cannot tell whether it will run: a worker received it, and the workers have moved on without it.")
	e.say("A worker drops the tasks that it holds when it ends or loses its broker. The broker delivers them again, unless it has lost its data.")
	e.say("Redis may do so only after Celery's `visibility_timeout`, which is an hour by default.")
	e.say("It may also wait for a countdown, a rate limit or tasks of higher priority, or have run unreported. No rule retries it.")
	e.Advice = "Check your application's log, `celery inspect scheduled` and `celery inspect reserved`. " +
		"If the broker has lost its data and the task did not run, send it again."
}
