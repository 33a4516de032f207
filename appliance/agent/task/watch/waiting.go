package watch

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// A Celery task that is due must be in its queue or with a worker. One that is with neither
//
//   - is overdue if the broker may still deliver it again. It keeps its state, and any later event voids the mark;
//   - becomes Unknown if the broker does not have it. It may not have run.

const (
	// WaitingCheckEvery is how often WaitingWatch.Check is to be called.
	WaitingCheckEvery = 30 * time.Second
	// unaccountedAfter is how long a task must have been due, and its project heard without a gap, before it is looked for.
	unaccountedAfter = 90 * time.Second
	// waitingWindow is how many of the newest tasks are searched. No index finds the waiting ones.
	waitingWindow = 100000
	// markedAtOnce bounds the tasks that one transaction changes, and those of one check about which the result backend is asked.
	markedAtOnce = 1000
)

// Listener knows what the server has lately heard of a project's broker and workers.
type Listener interface {
	// Reserved returns the ids of the tasks that are taken and not acknowledged; nil if the broker has not shown them.
	Reserved(projectNo int64) map[string]bool
	// UnreportedAt is when a worker may last have run a task without its events.
	UnreportedAt(projectNo int64) time.Time
}

// WaitingWatch finds the tasks that neither a queue nor a worker accounts for.
type WaitingWatch struct {
	st          store.Lane
	clock       clock.Clock
	backlog     *task.Backlog
	listener    Listener
	start       time.Duration
	searchAfter int64 // no task up to this number needs to be looked at again
}

// NewWaitingWatch makes a WaitingWatch, at the server's start.
func NewWaitingWatch(st store.Lane, c clock.Clock, b *task.Backlog, l Listener) *WaitingWatch {
	return &WaitingWatch{st: st, clock: c, backlog: b, listener: l, start: c.Elapsed()}
}

// unaccounted is a task with its verdict.
type unaccounted struct {
	heldTask
	isOverdue   bool
	isExplained bool // it was purged, or may have run on a worker without events
	mayBeLost   bool // no stop of the server explains why its start was not heard
}

// Check writes nothing unless it finds such a task. One caller at a time.
func (w *WaitingWatch) Check(ctx context.Context) error {
	if w.clock.Elapsed()-w.start < unaccountedAfter || w.backlog.Pending() { // Agents may still be sending their buffers.
		return nil
	}
	var found []unaccounted
	err := w.st.View(ctx, func(tx store.Reader) error {
		byProject, searchAfter, err := selectDueTasks(tx, w.searchAfter, tx.Now().Add(-unaccountedAfter))
		if err != nil {
			return err
		}
		w.searchAfter = searchAfter
		for projectNo, due := range byProject {
			some, err := w.search(tx, projectNo, due)
			if err != nil {
				return err
			}
			found = append(found, some...)
		}
		return nil
	})
	for i := 0; err == nil && i < len(found); i += markedAtOnce {
		part := found[i:min(i+markedAtOnce, len(found))]
		err = w.st.Update(ctx, "mark unaccounted tasks", func(tx *store.Tx) error { return markUnaccounted(tx, part, i == 0) })
	}
	return err
}

// waitingSearch has what is known of one project's broker and workers.
type waitingSearch struct {
	*holders
	tx           store.Reader
	projectNo    int64
	waiting      map[string]int64 // by queue, for those that the server has counted; "" has the sum
	reserved     map[string]bool  // see Listener
	purges       map[string]time.Time
	unreportedAt time.Time // when a worker may last have run a task without its events
}

func (w *WaitingWatch) search(tx store.Reader, projectNo int64, due []heldTask) (found []unaccounted, err error) {
	stream, err := task.SelectStream(tx, projectNo)
	if err != nil || stream.State == task.StreamInterrupted || tx.Now().Sub(stream.Since).Abs() < unaccountedAfter {
		return nil, err
	}
	s := waitingSearch{tx: tx, projectNo: projectNo, reserved: w.listener.Reserved(projectNo), unreportedAt: w.listener.UnreportedAt(projectNo)}
	if s.holders, err = loadHolders(tx, projectNo); err != nil {
		return nil, err
	}
	if s.waiting, err = selectWaitingCounts(tx, projectNo); err != nil {
		return nil, err
	}
	if stream.State == task.StreamOff {
		if s.unreportedAt, err = unreportedUntil(tx, projectNo); err != nil {
			return nil, err
		}
	}
	for _, t := range due {
		if s.waiting[t.queue] > 0 && !s.reserved[t.taskID] {
			continue
		}
		verdict, isFound, err := s.judge(t)
		if err != nil {
			return nil, err
		}
		if isFound {
			found = append(found, verdict)
		}
	}
	return found, nil
}

// judge is for a task that is not known to wait in its queue.
func (s *waitingSearch) judge(t heldTask) (u unaccounted, isFound bool, err error) {
	h, err := s.of(&t)
	if err != nil {
		return u, false, err
	}
	hasGap, hasOutage, err := gapsSince(s.tx, s.projectNo, t.updatedAt)
	if err != nil {
		return u, false, err
	}
	// An agent reports what happened while the server was stopped.
	hasGap = hasOutage || hasGap && t.steps().Taker() == nil
	// A worker can have taken it unheard in a gap, and a silent one at any time.
	mayHoldIt := func(w task.Worker) bool { return hasGap && w.ActiveTasks > 0 || limitsRateOf(&w, t.name) }
	isSilent := func(w task.Worker) bool { return w.State != "online" }
	isUnreported := !s.unreportedAt.Before(t.updatedAt)
	_, isCounted := s.waiting[t.queue]

	u = unaccounted{heldTask: t, isOverdue: true}
	switch {
	case h.isStopping, h.isThere && !hasGap:
		return u, false, nil
	case !isCounted:
		return u, h.isGone && !h.hasExited && !isUnreported, nil
	case s.reserved != nil && !s.reserved[t.taskID]:
	case slices.ContainsFunc(s.mayHave(h, t.queue), mayHoldIt), !h.isGone && slices.ContainsFunc(s.workers, isSilent):
		return u, false, nil
	case s.reserved != nil: // A worker drops what it holds when it loses the broker.
		return u, !isUnreported && (!h.isThere || hasOutage && t.steps().StreamHeardLastReceipt()), nil
	}
	if s.purges == nil {
		if s.purges, err = selectPurges(s.tx, s.projectNo); err != nil {
			return u, false, err
		}
	}
	isPurged := !s.purges[t.queue].Before(t.updatedAt)
	return unaccounted{heldTask: t, isExplained: isPurged || isUnreported, mayBeLost: hasOutage || !hasGap}, true, nil
}

// defaultVisibilityTimeout is how long Redis waits before it delivers a reserved task again. No worker reports its setting.
const defaultVisibilityTimeout = time.Hour

// RedeliveredBy is about when Redis, by default, delivers a task again that was received at that time.
func RedeliveredBy(receipt time.Time) string {
	return receipt.Add(defaultVisibilityTimeout + time.Minute).UTC().Format("2006-01-02 15:04 UTC")
}

// OverdueOutlook says what becomes of overdue tasks.
const OverdueOutlook = "The broker delivers such a task again, unless it has lost its data, so a retry would run it twice. " +
	"Redis first waits for Celery's `visibility_timeout`, which is an hour by default."

// overdue explains a task that has that mark.
func (e *explanation) overdue() {
	e.conclude(WaitsForWorker, "It is overdue: the worker that took it%s has ended or lost its broker.", e.holder.inCommas())
	if e.Task.State == task.Pending {
		e.say("A solo pool reports a task only when it has ended, so part of the work may have been done.")
	}
	e.say("%s", OverdueOutlook)
	e.Advice = "Wait until about " + RedeliveredBy(clock.Later(optional.Value(e.Task.ReceivedAt), e.Task.UpdatedAt)) +
		". If it has not run by then, check that timeout, and send it again if the broker has lost it."
}

func (h holder) inCommas() string {
	if h.name == "" {
		return ""
	}
	return ", " + h.name + ","
}
