package watch

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// consumers are the workers of an engine, by how they stand to one queue.
type consumers struct {
	taking []task.Worker // online, and list the queue
	maybe  []task.Worker // online and list no queues, which only some engines report; or not expected to be heard just now
	others []task.Worker // online, and list other queues
	gone   []task.Worker // not online, and listed the queue or none
}

// consumersOf sorts the workers. Of a queue that is not known (""), every worker may be a consumer.
func consumersOf(workers []task.Worker, engine, queue string) (c consumers) {
	for _, w := range workers {
		lists, open := slices.Contains(w.Queues, queue), mayConsumeAny(&w) || queue == ""
		switch {
		case w.Engine != engine:
		case w.State != "online" && mayTakeTasks(&w) && (lists || open):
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

// mayConsumeAny reports whether the worker's queues are not known.
func mayConsumeAny(w *task.Worker) bool { return len(w.Queues) == 0 && !w.ListsQueues }

// mayTakeTasks reports whether the worker is online, or is not expected to be heard just now.
func mayTakeTasks(w *task.Worker) bool {
	return w.State == "online" || w.Reconnecting() || w.OfflineReason == agent.EndBusy
}

// UnservedQueue is a queue that no worker is known to take from.
type UnservedQueue struct {
	task.Queue
	Since      time.Time // when its last worker left; without one, when the queue was first seen
	LostWorker bool
}

// UnservedQueues finds the queues without a consumer that hold tasks or, where no depth is reported, have lost their last worker.
// It covers the queues that were seen in the last day, and its cost is linear in workers and queues.
func UnservedQueues(tx store.Reader, projectNo int64, b *task.Backlog) ([]UnservedQueue, error) {
	found, _, err := surveyQueues(tx, projectNo, b)
	return found, err
}

// surveyQueues also returns the queues whose consumers neither an agent nor the broker can see.
func surveyQueues(tx store.Reader, projectNo int64, b *task.Backlog) (found []UnservedQueue, unknown []uuid.UUID, err error) {
	observed, err := workersAreObserved(tx, projectNo)
	if err != nil {
		return nil, nil, err
	}
	observed = observed && !b.Pending() // some workers show only in their events
	queues, err := queuesSeenSince(tx, projectNo, tx.Now().Add(-task.OutageShown))
	if err != nil {
		return nil, nil, err
	}
	workers, err := task.RecentWorkers(tx, projectNo)
	if err != nil {
		return nil, nil, err
	}
	// A worker that lists no queues is entered under the empty name: it may consume any queue of its engine.
	served, left := map[task.NameKey]time.Time{}, map[task.NameKey]time.Time{} // when the newest worker appeared, and when the last one left
	// No agent reports that the last worker of an engine has shut down if it had none, so then an empty queue counts too.
	deserted := map[string]bool{}
	for _, w := range workers {
		was, isKnown := deserted[w.Engine]
		deserted[w.Engine] = (was || !isKnown) && !mayTakeTasks(&w) && !w.Down() && w.ByStream
		if mayConsumeAny(&w) {
			w.Queues = []string{""}
		}
		for _, name := range w.Queues {
			key := task.NameKey{Engine: w.Engine, Name: name}
			if mayTakeTasks(&w) {
				served[key] = clock.Later(served[key], w.CreatedAt)
			} else {
				left[key] = clock.Later(left[key], *cmp.Or(w.OfflineSince, &w.CreatedAt))
			}
		}
	}
	for _, q := range queues {
		key, anyQueue := task.NameKey{Engine: q.Engine, Name: q.Name}, task.NameKey{Engine: q.Engine, Name: ""}
		wanted := !left[key].IsZero()
		if q.PendingCount != nil {
			wanted = *q.PendingCount > 0 || deserted[q.Engine]
		}
		consumed := !served[key].IsZero() || !served[anyQueue].IsZero()
		// Tasks that pile up after the queue's own worker has left weigh more than an older worker that might consume them.
		if served[key].IsZero() && q.PendingCount != nil && left[key].After(served[anyQueue]) {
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
			found = append(found, UnservedQueue{q, clock.Later(lost, q.CreatedAt), !lost.IsZero()})
		}
	}
	if len(found) == 0 {
		return nil, unknown, nil
	}
	moving, err := queuesWithNamelessWorkers(tx, projectNo)
	if err != nil {
		return nil, nil, err
	}
	// The successor of a worker in a warm shutdown often starts only afterwards.
	names, err := selectStoppingWorkers(tx, projectNo)
	stopping := slices.DeleteFunc(workers, func(w task.Worker) bool { return !slices.Contains(names, w.Name) })
	return slices.DeleteFunc(found, func(q UnservedQueue) bool {
		return q.ConsumerCount == nil && moving.has(q.Engine, q.Name) || len(consumersOf(stopping, q.Engine, q.Name).gone) > 0
	}), unknown, err
}

// queueSet is a set of queues, in which a queue without a name stands for all of its engine.
type queueSet []task.NameKey

func (s queueSet) has(engine, queue string) bool {
	return slices.Contains(s, task.NameKey{Engine: engine, Name: queue}) || slices.Contains(s, task.NameKey{Engine: engine, Name: ""})
}
