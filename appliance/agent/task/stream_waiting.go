package task

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// A waiting task can leave its queue without an event: in a gap, through a worker without -E, by a purge, or because the broker lost its
// data. It gets the state Unknown once the broker shows that the queue is empty.

const (
	// waitingWindow is how many of the newest tasks are searched, and how many waiting ones are followed. No index finds them.
	waitingWindow = 100000
	// waitingAge is how long a task must have been due. The counts of its queue are then younger than it is.
	waitingAge = time.Minute
	// settledAtOnce bounds the tasks that one transaction changes.
	settledAtOnce = 1000
	// maxAskedAfterGap bounds the tasks about which the result backend is asked after one gap.
	maxAskedAfterGap = 1000
	// leftoverAge is how long a task must have been due when starts were first counted to be taken for a leftover, such as an upgrade finds.
	leftoverAge = 24 * time.Hour
)

// waitingTask is a task that only the event stream has told of, and that has not started.
type waitingTask struct {
	no               int64
	queue            string // "": not known
	isReceived       bool
	hasStarted       bool // in an earlier attempt
	updatedAt, dueAt time.Time
	inGap            bool // it was due when the subscription began
	beforeGap        bool // it was waiting then, due or not, so a broker that failed may have lost it
}

// waitingTasks are those that a subscription follows.
type waitingTasks struct {
	list       []waitingTask
	searchedTo int64 // the highest number of a task that was looked at
	asked      int
}

// findWaitingTasks looks at the tasks that have come since its last call. One that a worker was heard to receive stays with that worker,
// unless there has been a gap since.
func (s *Stream) findWaitingTasks(ctx context.Context) error {
	w, began := &s.waiting, s.peer.SessionStartedAt
	return s.r.st.View(ctx, func(tx store.Reader) error {
		gaps, err := SelectGaps(tx, s.peer.ProjectNo, time.Time{}, time.Time{})
		if err != nil {
			return err
		}
		w.searchedTo, err = eachWaitingTask(tx, s.peer.ProjectNo, w.searchedTo, func(t waitingTask, stored []byte) {
			h := historyOf(streamEngine, &Head{History: stored})
			t.beforeGap = gaps.Count > 0 && t.updatedAt.Before(began)
			t.inGap = t.beforeGap && t.dueAt.Before(began)
			if len(h.steps) == 0 && !t.isReceived || t.inGap && h.restsOnStream() {
				w.list = append(w.list, t)
			}
		})
		w.list = w.list[max(len(w.list)-waitingWindow, 0):]
		return err
	})
}

// settleWaitingTasks ends those whose queue is empty.
func (s *Stream) settleWaitingTasks(tx *store.Tx) error {
	w := s.waiting
	if len(w.list) == 0 {
		return nil
	}
	queues, err := queuesSeenSince(tx, s.peer.ProjectNo, s.peer.SessionStartedAt)
	if err != nil {
		return err
	}
	queues = slices.DeleteFunc(queues, func(q Queue) bool { return q.Engine != streamEngine || q.CountedAt.IsZero() })
	empty, allEmpty := map[string]bool{}, true
	countsReserved := map[string]bool{}
	for _, q := range queues {
		countsReserved[q.Name] = q.ReservedCount != nil
		empty[q.Name] = optional.Value(q.PendingCount)+optional.Value(q.ReservedCount) == 0
		allEmpty = allEmpty && empty[q.Name]
	}
	countingSince, err := selectCountingSince(tx, s.peer.ProjectNo)
	if err != nil {
		return err
	}
	var remaining, missing []waitingTask
	ended := 0
	for _, t := range w.list {
		isEmpty, isCounted := empty[t.queue]
		hasLeft := isEmpty || !isCounted && t.inGap && allEmpty
		if !hasLeft || tx.Now().Sub(t.dueAt) < waitingAge || ended == settledAtOnce {
			remaining = append(remaining, t)
			continue
		}
		ask := t.inGap && w.asked < maxAskedAfterGap
		changed, err := endUnheard(tx, t, ask)
		if err != nil {
			return err
		}
		if ended++; changed && ask {
			w.asked++
		}
		mayBeHeld := t.isReceived && !countsReserved[t.queue] // by a busy worker, which an empty queue does not rule out
		if !changed || !t.beforeGap || mayBeHeld {
			continue
		}
		mayHaveRun, err := takeUnheardStart(tx, s.peer.ProjectNo, t.dueAt)
		if err != nil {
			return err
		}
		isLeftover := countingSince.Sub(t.dueAt) > leftoverAge
		if !mayHaveRun && !t.hasStarted && !isLeftover {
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
