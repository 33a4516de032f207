package task

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// consumers are the workers of an engine, by how they stand to one queue.
type consumers struct {
	taking []Worker // online, and list the queue
	maybe  []Worker // online and list no queues, which only some engines report; or about to reconnect
	others []Worker // online, and list other queues
	gone   []Worker // not online, and listed the queue or none
}

// consumersOf sorts the workers. Of a queue that is not known (""), every worker may be a consumer.
func consumersOf(workers []Worker, engine, queue string) (c consumers) {
	for _, w := range workers {
		lists, open := slices.Contains(w.Queues, queue), len(w.Queues) == 0 || queue == ""
		switch {
		case w.Engine != engine:
		case w.Reconnecting() && (lists || open):
			c.maybe = append(c.maybe, w)
		case w.State != "online":
			if (lists || open) && !w.Replaced {
				c.gone = append(c.gone, w)
			}
		case lists:
			c.taking = append(c.taking, w)
		case open:
			c.maybe = append(c.maybe, w)
		default:
			c.others = append(c.others, w)
		}
	}
	return c
}

func (c consumers) none() bool { return len(c.taking)+len(c.maybe) == 0 }

// Reconnecting reports whether the worker was there when the server stopped listening, and still has time to be heard again.
func (w *Worker) Reconnecting() bool {
	return w.OfflineReason == agent.EndServerRestart || w.OfflineReason == agent.EndNotListening
}

// UnservedQueue is a queue that no worker is known to take from.
type UnservedQueue struct {
	Queue
	Since      time.Time // when its last worker left; without one, when the queue was first seen
	LostWorker bool
}

// UnservedQueues finds the queues without a consumer that hold tasks or, where no depth is reported, have lost their last worker.
// It covers the queues that were seen in the last day, and its cost is linear in workers and queues.
func UnservedQueues(tx store.Reader, projectNo int64, b *Backlog) ([]UnservedQueue, error) {
	found, _, err := surveyQueues(tx, projectNo, b)
	return found, err
}

// surveyQueues also returns the queues whose consumers neither an agent nor the broker can see.
func surveyQueues(tx store.Reader, projectNo int64, b *Backlog) (found []UnservedQueue, unknown []uuid.UUID, err error) {
	observed, err := workersAreObserved(tx, projectNo)
	if err != nil {
		return nil, nil, err
	}
	observed = observed && !b.Pending() // some workers show only in their events
	queues, err := queuesSeenSince(tx, projectNo, tx.Now().Add(-outageShown))
	if err != nil {
		return nil, nil, err
	}
	workers, err := recentWorkers(tx, projectNo)
	if err != nil {
		return nil, nil, err
	}
	// A worker that lists no queues is entered under the empty name: it may consume any queue of its engine.
	served, left := map[rowKey]time.Time{}, map[rowKey]time.Time{} // when the newest worker appeared, and when the last one left
	unlisted := unlistedWorkers(workers)
	for _, w := range workers {
		if len(w.Queues) == 0 {
			w.Queues = []string{""}
		}
		for _, name := range w.Queues {
			key := rowKey{w.Engine, name}
			if w.State == "online" || w.Reconnecting() {
				served[key] = later(served[key], w.CreatedAt)
			} else {
				left[key] = later(left[key], *cmp.Or(w.OfflineSince, &w.CreatedAt))
			}
		}
	}
	for _, q := range queues {
		key, anyQueue := rowKey{q.Engine, q.Name}, rowKey{q.Engine, ""}
		wanted := !left[key].IsZero()
		if q.PendingCount != nil {
			wanted = *q.PendingCount > 0
		}
		consumed := !served[key].IsZero() || !served[anyQueue].IsZero()
		// Tasks that pile up after the queue's own worker has left weigh more than an older worker that might consume them.
		if served[key].IsZero() && q.PendingCount != nil && left[key].After(served[anyQueue]) {
			consumed = false
		}
		if served[key].IsZero() && q.isPassedOver(unlisted[q.Engine], tx.Now()) {
			consumed = false
		}
		if q.ConsumerCount != nil { // the broker also sees workers without an agent
			consumed = *q.ConsumerCount > 0
		} else if !observed {
			unknown = append(unknown, q.ID)
			continue
		}
		if wanted && !consumed {
			lost := cmp.Or(left[key], left[anyQueue])
			found = append(found, UnservedQueue{q, later(lost, q.CreatedAt), !lost.IsZero()})
		}
	}
	if len(found) == 0 {
		return nil, unknown, nil
	}
	moving, err := queuesWithNamelessWorkers(tx, projectNo)
	if err != nil {
		return nil, nil, err
	}
	held, err := overdueHeldTasks(tx, projectNo)
	if err != nil {
		return nil, nil, err
	}
	// Nothing is reserved either once Redis has taken back what a busy worker had prefetched.
	found = slices.DeleteFunc(found, func(q UnservedQueue) bool {
		u := unlisted[q.Engine]
		wereBusy := q.isPassedOver(u, tx.Now()) && u.idleAt.Before(q.stillSince)
		return wereBusy && slices.ContainsFunc(held, func(t heldTask) bool { return q.mayHold(&t) })
	})
	stopping, err := stoppingWorkers(tx, projectNo, workers)
	return slices.DeleteFunc(found, func(q UnservedQueue) bool {
		return q.ConsumerCount == nil && moving.has(q.Engine, q.Name) || len(consumersOf(stopping, q.Engine, q.Name).gone) > 0
	}), unknown, err
}

// stoppingWorkers returns those that finish their tasks in a warm shutdown. Their successor often starts only afterwards.
// An agent stays connected for that time, but Celery's events announce the end at its beginning.
func stoppingWorkers(tx store.Reader, projectNo int64, workers []Worker) ([]Worker, error) {
	stopping := slices.DeleteFunc(slices.Clone(workers), func(w Worker) bool {
		return !w.ByStream || w.OfflineReason != agent.EndShutdown || w.ActiveTasks == 0 || tx.Now().Sub(*w.OfflineSince) >= stoppingGrace
	})
	if len(stopping) == 0 {
		return nil, nil
	}
	running, err := runningTasks(tx, projectNo)
	return slices.DeleteFunc(stopping, func(w Worker) bool {
		return !slices.ContainsFunc(running, func(t RunningTask) bool { return t.Worker == w.Name })
	}), err
}

const (
	// takeWithin is how long an idle worker may need to take a task that waits in one of its queues.
	takeWithin = 10 * time.Second
	// stillFor is how long a queue must stand still where that has other explanations: busy workers, or a rate limit.
	stillFor = 15 * time.Minute
)

// unlisted sums up the present workers of an engine that do not say which queues they consume.
type unlisted struct {
	byStream bool      // all of them send heartbeats among Celery's events
	idleAt   time.Time // each has been idle since
}

func unlistedWorkers(workers []Worker) map[string]unlisted {
	byEngine := map[string]unlisted{}
	for _, w := range workers {
		if len(w.Queues) > 0 || w.State != "online" && !w.Reconnecting() {
			continue
		}
		u, known := byEngine[w.Engine]
		u.byStream = w.ByStream && (u.byStream || !known)
		if !known || w.idleAt.Before(u.idleAt) {
			u.idleAt = w.idleAt
		}
		byEngine[w.Engine] = u
	}
	return byEngine
}

// isPassedOver reports whether the counts show that none of those workers consumes the queue: they were idle while its tasks waited.
func (q *Queue) isPassedOver(u unlisted, now time.Time) bool {
	switch {
	case !u.byStream || q.stillSince.IsZero() || q.ReservedCount == nil:
		return false
	case *q.ReservedCount > 0:
		return u.idleAt.Sub(q.stillSince) >= stillFor
	}
	return u.idleAt.Sub(q.stillSince) >= takeWithin || now.Sub(q.stillSince) >= stillFor
}

// SeemsUnconsumed is a weaker sign than isPassedOver: no worker has taken any of the waiting tasks, and none of the possible consumers
// is known to have the queue. They may also be busy with other queues.
func (q *Queue) SeemsUnconsumed(possible []Worker, now time.Time) bool {
	isUntouched := q.showsEveryTake() && *q.ReservedCount == 0 && !q.stillSince.IsZero() && now.Sub(q.stillSince) >= waitingAge
	return isUntouched && len(consumersOf(possible, q.Engine, q.Name).taking) == 0
}

// weighConsumers is isPassedOver and SeemsUnconsumed for the queue of one task.
func weighConsumers(tx store.Reader, projectNo int64, workers []Worker, engine, name string) (isPassedOver, seemsUnconsumed bool, err error) {
	queues, err := listQueues(tx, projectNo, FleetQuery{Engine: engine, Name: name, Limit: 1})
	if name == "" || len(queues) == 0 || len(consumersOf(workers, engine, name).taking) > 0 {
		return false, false, err
	}
	q := &queues[0]
	return q.isPassedOver(unlistedWorkers(workers)[engine], tx.Now()), q.SeemsUnconsumed(workers, tx.Now()), err
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// queueSet is a set of queues, in which a queue without a name stands for all of its engine.
type queueSet []rowKey

func (s queueSet) has(engine, queue string) bool {
	return slices.Contains(s, rowKey{engine, queue}) || slices.Contains(s, rowKey{engine, ""})
}
