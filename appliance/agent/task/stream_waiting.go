package task

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// A waiting task can leave its queue without an event: in a gap, through a worker without -E, by a purge, because the broker lost its
// data, or because a worker took it as it stopped. It gets the state Unknown once the broker shows that the queue is empty, or that it
// lacks the task.

const (
	// waitingWindow is how many of the newest tasks are searched, and how many waiting ones are followed. No index finds them.
	waitingWindow = 100000
	// waitingAge is how long a task must have been due. The counts of its queue are then younger than it is.
	waitingAge = time.Minute
	// settledAtOnce bounds the tasks that one transaction changes.
	settledAtOnce = 1000
	// maxAskedAfterGap bounds the tasks about which the result backend is asked after one gap.
	maxAskedAfterGap = 1000
	// searchEvery is how often busy queues are searched for the tasks that should be in them.
	searchEvery = 30 * time.Second
	// missesOfGone is how many searches in a row must miss a task. One may miss it on its way between queue and worker.
	missesOfGone = 2
	// leftoverAge is how long a task must have been due when starts were first counted to be taken for a leftover, such as an upgrade finds.
	leftoverAge = 24 * time.Hour
)

// waitingTask is a task that has not started, and that may leave its queue without an event.
type waitingTask struct {
	no               int64
	taskID           string
	queue            string // "": not known
	isReceived       bool
	hasStarted       bool // in an earlier attempt
	updatedAt, dueAt time.Time
	inGap            bool // it was due when the subscription began
	beforeGap        bool // it was waiting then, due or not, so a broker that failed may have lost it
	// isHeld: a worker had it then, and any start of it would be reported. It is lost only with the broker's copy, because a worker
	// drops what it holds when its connection fails.
	isHeld     bool
	mayHaveETA bool   // only an agent has reported its last receipt, and agents leave that out
	holder     string // the worker that this subscription has heard receiving it
	isRequeued bool   // this subscription has heard Celery retry it. When it is due may not be known, so only a search can miss it.
	misses     int    // searches in a row that have ruled it out
}

// hasLeft takes the counts of the task's queue, or nil, and whether all queues are empty.
func (t waitingTask) hasLeft(q *Queue, allEmpty bool) bool {
	switch {
	case t.misses >= missesOfGone:
		return true
	case t.isRequeued:
		return false
	case q == nil:
		return t.inGap && !t.isHeld && allEmpty
	case (t.isHeld || t.holder != "") && q.ReservedCount == nil, t.isHeld && t.mayHaveETA && optional.Value(q.ScheduledCount) > 0:
		return false
	}
	return q.hasNoDueTasks()
}

// isExplainedByPurge takes the time of the last purge of the task's queue. After a gap the broker may have lost the task instead,
// so it must be known to have waited in that queue.
func (t waitingTask) isExplainedByPurge(at time.Time) bool {
	wasQueued := t.queue != "" && !t.isReceived
	return !at.Before(t.updatedAt) && (wasQueued || !t.beforeGap)
}

// mayWaitUnseen reports whether the task may be a retry that a worker keeps until a time that no event has named.
func (t waitingTask) mayWaitUnseen(q *Queue) bool {
	return t.hasStarted && t.misses < missesOfGone && q != nil && optional.Value(q.ScheduledCount) > 0
}

func (q *Queue) hasNoDueTasks() bool {
	return optional.Value(q.PendingCount)+optional.Value(q.ReservedCount) == 0
}

// waitingTasks are those that a subscription follows.
type waitingTasks struct {
	list       []waitingTask
	searchedTo int64 // the highest number of a task that was looked at
	asked      int
	searchedAt time.Duration // by Clock.Elapsed
}

// findWaitingTasks looks at the tasks that have come or been queued again since its last call.
func (s *Stream) findWaitingTasks(ctx context.Context) error {
	w := &s.waiting
	return s.r.st.View(ctx, func(tx store.Reader) error {
		gaps, err := SelectGaps(tx, s.peer.ProjectNo, time.Time{}, time.Time{})
		if err != nil {
			return err
		}
		var found []waitingTask
		isFound := map[int64]bool{}
		follow := func(t waitingTask, stored []byte) {
			t.beforeGap = gaps.Count > 0 && t.updatedAt.Before(s.peer.SessionStartedAt)
			if !isFound[t.no] && s.classify(&t, stored) {
				found = append(found, t)
				isFound[t.no] = true
			}
		}
		if w.searchedTo, err = eachWaitingTask(tx, s.peer.ProjectNo, w.searchedTo, follow); err != nil {
			return err
		}
		if len(s.retried) > 0 {
			if err := eachWaitingWithID(tx, s.peer.ProjectNo, s.retried, follow); err != nil {
				return err
			}
			s.retried = nil
			w.list = slices.DeleteFunc(w.list, func(t waitingTask) bool { return isFound[t.no] })
		}
		w.list = append(w.list, found...)
		w.list = w.list[max(len(w.list)-waitingWindow, 0):]
		return nil
	})
}

// classify fills in what the task's history says, and reports whether it may leave its queue without an event.
func (s *Stream) classify(t *waitingTask, stored []byte) bool {
	h := historyOf(streamEngine, &Head{History: stored})
	t.inGap = t.beforeGap && t.dueAt.Before(s.peer.SessionStartedAt)
	mayRunUnheard := len(h.steps) == 0 && !t.isReceived || t.inGap && h.restsOnStream()
	t.isHeld = !mayRunUnheard && t.beforeGap && t.isReceived
	t.mayHaveETA = !h.streamHeardLastReceipt()
	if !t.beforeGap && !t.hasStarted && h.streamHeardLastReceipt() {
		t.holder = h.steps[len(h.steps)-1].worker
	}
	t.isRequeued = !t.beforeGap && h.streamHeardRetry()
	if t.isRequeued {
		t.holder = h.holderOfNextAttempt()
	}
	return mayRunUnheard || t.isHeld || t.holder != "" || t.isRequeued
}

// renewWaitingTasks catches up with the news of the due tasks. Most have started, and one that was only received is followed further.
func (s *Stream) renewWaitingTasks(tx store.Reader, now time.Time) error {
	var due []int64
	for _, t := range s.waiting.list {
		if t.dueAt.Before(now) {
			due = append(due, t.no)
		}
	}
	current := map[int64]waitingTask{}
	histories := map[int64][]byte{}
	err := eachStillWaiting(tx, due, func(t waitingTask, stored []byte) { current[t.no], histories[t.no] = t, stored })
	if err != nil {
		return err
	}
	var renewed []waitingTask
	for _, t := range s.waiting.list {
		c, isWaiting := current[t.no]
		switch {
		case !t.dueAt.Before(now), isWaiting && c.updatedAt.Equal(t.updatedAt):
			renewed = append(renewed, t)
		case isWaiting && s.classify(&c, histories[t.no]):
			renewed = append(renewed, c)
		}
	}
	s.waiting.list = renewed
	return nil
}

// isWithLivingWorker reports whether the process that has received the task still runs. It needs no message in the broker to start it.
func (s *Stream) isWithLivingWorker(t *waitingTask) bool {
	w := s.workers[t.holder]
	return w != nil && w.gone == "" && !w.startedAt.After(t.updatedAt)
}

// countedQueues returns, by name, the queues that have been counted since the gap.
func (s *Stream) countedQueues(tx store.Reader) (map[string]*Queue, error) {
	queues, err := queuesSeenSince(tx, s.peer.ProjectNo, s.peer.SessionStartedAt)
	counted := map[string]*Queue{}
	for _, q := range queues {
		if q.Engine == streamEngine && !q.CountedAt.IsZero() {
			counted[q.Name] = &q
		}
	}
	return counted, err
}

// searchBusyQueues looks for the tasks in a listing of the broker or, without one, for those from before the gap by the depths of
// their queues. One message that a worker holds is enough to keep a queue from ever being empty.
func (s *Stream) searchBusyQueues(ctx context.Context, elapsed time.Duration) error {
	w, now := &s.waiting, s.r.clock.Now()
	isSought := func(t waitingTask) bool {
		if t.beforeGap {
			return t.dueAt.Before(now)
		}
		return now.Sub(t.dueAt) >= waitingAge && !s.isWithLivingWorker(&t)
	}
	if elapsed-w.searchedAt < searchEvery {
		return nil
	}
	w.searchedAt = elapsed
	listing := s.r.takeListing(s.peer.ProjectNo) // also if nothing is sought: it would say nothing of later tasks
	if len(w.list) == 0 {
		return nil
	}
	return s.r.st.View(ctx, func(tx store.Reader) error {
		if err := s.renewWaitingTasks(tx, now); err != nil || !slices.ContainsFunc(w.list, isSought) {
			return err
		}
		s.r.askForListing(s.peer.ProjectNo)
		counted, err := s.countedQueues(tx)
		if err != nil {
			return err
		}
		lacks, err := s.evidenceOfAbsence(tx, listing, counted)
		if err != nil {
			return err
		}
		for i := range w.list {
			if t := &w.list[i]; isSought(*t) && lacks(t) {
				t.misses++
			} else {
				t.misses = 0
			}
		}
		return nil
	})
}

// evidenceOfAbsence returns a test of whether the broker lacks a task.
func (s *Stream) evidenceOfAbsence(tx store.Reader, listing *Listing, counted map[string]*Queue) (func(*waitingTask) bool, error) {
	if listing != nil {
		evidence, err := weighListing(tx, s.peer.ProjectNo, listing, s.peer.SessionStartedAt)
		return func(t *waitingTask) bool {
			isInListedQueue := counted[t.queue] != nil || t.queue == "" && (t.beforeGap || t.isReceived)
			return isInListedQueue && evidence.lacks(t)
		}, err
	}
	// A broker that counts reserved messages gives a listing soon, which is the better evidence.
	maps.DeleteFunc(counted, func(_ string, q *Queue) bool { return q.ReservedCount != nil })
	wasQueued := func(t waitingTask) bool { return t.inGap && !t.isReceived && counted[t.queue] != nil }
	if !slices.ContainsFunc(s.waiting.list, wasQueued) {
		return func(*waitingTask) bool { return false }, nil
	}
	withoutRoom, err := s.queuesWithoutRoom(tx, counted)
	return func(t *waitingTask) bool { return wasQueued(*t) && withoutRoom[t.queue] }, err
}

// settleWaitingTasks ends those that have left their queue.
func (s *Stream) settleWaitingTasks(tx *store.Tx) error {
	w := s.waiting
	if len(w.list) == 0 {
		return nil
	}
	counted, err := s.countedQueues(tx)
	if err != nil {
		return err
	}
	allEmpty := true
	for _, q := range counted {
		allEmpty = allEmpty && q.hasNoDueTasks()
	}
	countingSince, err := selectCountingSince(tx, s.peer.ProjectNo)
	if err != nil {
		return err
	}
	purges := sync.OnceValues(func() (map[string]time.Time, error) { return selectPurges(tx, s.peer.ProjectNo) })
	starts := unknownStarts{tx, s.peer.ProjectNo, map[time.Time]int64{}}
	var remaining, missing []waitingTask
	ended := 0
	for _, t := range w.list {
		q := counted[t.queue]
		mayStillRun := s.soloPoolMayHold(q, tx.Now()) || s.isWithLivingWorker(&t)
		if !t.hasLeft(q, allEmpty) || tx.Now().Sub(t.dueAt) < waitingAge || ended == settledAtOnce || mayStillRun {
			remaining = append(remaining, t)
			continue
		}
		purged, err := purges()
		if err != nil {
			return err
		}
		isPurged := t.isExplainedByPurge(purged[t.queue])
		ask := t.inGap && !isPurged && w.asked < maxAskedAfterGap
		// Without a gap, it has most likely run unreported if a worker sends no task events.
		isCounted := !isPurged && (t.beforeGap || s.allWorkersReportedSince(t.updatedAt))
		changed, err := endUnheard(tx, t, ask, isCounted)
		if err != nil {
			return err
		}
		ended++
		if !changed { // There is news of it, which the next search reads.
			remaining = append(remaining, t)
			continue
		}
		if ask {
			w.asked++
		}
		// An empty queue does not rule out that a busy worker holds the task.
		mayBeHeld := t.isReceived && t.misses < missesOfGone && (q == nil || q.ReservedCount == nil)
		if !t.beforeGap || isPurged || mayBeHeld {
			continue
		}
		mayHaveRun, err := starts.take(t.dueAt)
		if err != nil {
			return err
		}
		isLeftover := countingSince.Sub(t.dueAt) > leftoverAge
		if !mayHaveRun && !t.mayWaitUnseen(q) && !isLeftover {
			missing = append(missing, t)
		}
	}
	w.list = remaining
	tx.AfterCommit(func() { s.waiting = w })
	return s.markBrokerLoss(tx, missing)
}

// markBrokerLoss marks the tasks that no unheard start accounts for. A loss is known by the end of its gap. A task that was already
// waiting at the previous loss belongs to that one, because a task with an ETA is missed only when it is due, perhaps several gaps later.
func (s *Stream) markBrokerLoss(tx *store.Tx, missing []waitingTask) error {
	if len(missing) == 0 {
		return nil
	}
	earlier, err := BrokerLosses(tx, s.peer.ProjectNo, tx.Now().Add(-followMissingFor))
	if err != nil {
		return err
	}
	for _, t := range missing {
		loss := s.peer.SessionStartedAt
		if len(earlier) > 0 && t.updatedAt.Before(earlier[0]) {
			loss = earlier[0]
		}
		if err := setBrokerLoss(tx, t.no, loss); err != nil {
			return err
		}
	}
	return nil
}
