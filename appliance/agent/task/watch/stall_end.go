package watch

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// QueueEnds counts the attempts that have ended in a queue.
type QueueEnds struct {
	Own int64
	// Possible are those whose events name no queue. They count only once nothing waits in this one.
	Possible int64
}

// QueueEndsSince counts since the time, or within StallAfter if that is later. It reports whether the queue is still known.
func QueueEndsSince(tx store.Reader, projectNo int64, id uuid.UUID, since time.Time) (n QueueEnds, known bool, err error) {
	w, err := newQueueWatch(tx, projectNo)
	i := slices.IndexFunc(w.queues, func(q task.Queue) bool { return q.ID == id })
	if err != nil || i < 0 {
		return n, false, err
	}
	ends, err := trend.EndsSince(tx, projectNo, clock.Earlier(tx.Now(), clock.Later(since, tx.Now().Add(-StallAfter))))
	if err != nil {
		return n, true, err
	}
	q := &w.queues[i]
	n.Own = ends.Of(q.Engine, q.Name)
	isDrained, err := w.isDrained(q)
	if isDrained {
		n.Possible = ends.Of(q.Engine, "")
	}
	return n, true, err
}

// isDrained reports whether no overdue task waits in a queue, neither in the broker nor at a worker.
func (w *queueWatch) isDrained(q *task.Queue) (bool, error) {
	mayHold := func(t heldTask) bool { return mayHold(q, &t) }
	if q.PendingCount == nil || !q.StillSince.IsZero() || slices.ContainsFunc(w.held, mayHold) {
		return false, nil
	}
	if showsEveryTake(q) && *q.ReservedCount == 0 {
		return true, nil
	}
	// What a dead worker had prefetched no longer counts as a stall, but it waits until the broker delivers it again.
	until := w.tx.Now().Add(-StallAfter)
	stranded, err := tasksHeldSince(w.tx, w.projectNo, until)
	stillWaits := func(t heldTask) bool { return mayHold(t) && !t.dueAt.After(until) }
	return err == nil && !slices.ContainsFunc(stranded, stillWaits), err
}
