package task

import (
	"slices"
	"time"

	"signalbox/store"
)

// consumers are the workers of an engine, by how they stand to one queue.
type consumers struct {
	taking []Worker // online, and list the queue
	maybe  []Worker // online, and list no queues: only some engines report them
	others []Worker // online, and list other queues
	gone   []Worker // not online, and listed the queue or none
}

// consumersOf sorts the workers. Of a queue that is not known (""), every worker may be a consumer.
func consumersOf(workers []Worker, engine, queue string) (c consumers) {
	for _, w := range workers {
		lists, open := slices.Contains(w.Queues, queue), len(w.Queues) == 0 || queue == ""
		switch {
		case w.Engine != engine:
		case w.State != "online":
			if lists || open {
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

// UnservedQueue is a queue that no worker is known to take from.
type UnservedQueue struct {
	Queue
	Since time.Time // when its last worker was heard; without one, when the queue was first seen
}

// UnservedQueues finds the queues without a consumer that hold tasks or, where no depth is reported, have lost their last worker.
// It finds none while no agent is online, because then nobody could tell of a worker.
func UnservedQueues(tx store.Reader, projectNo int64) (found []UnservedQueue, err error) {
	if online, err := anyAgentOnline(tx, projectNo); err != nil || !online {
		return nil, err
	}
	queues, err := listQueues(tx, projectNo, maxListed)
	if err != nil {
		return nil, err
	}
	workers, err := listWorkers(tx, projectNo, maxListed)
	if err != nil {
		return nil, err
	}
	for _, q := range queues {
		if q.PendingCount != nil && *q.PendingCount == 0 {
			continue
		}
		c := consumersOf(workers, q.Engine, q.Name)
		u, wanted := UnservedQueue{q, q.CreatedAt}, q.PendingCount != nil
		for _, w := range c.gone {
			wanted = wanted || len(w.Queues) > 0
			if w.LastHeartbeat != nil && w.LastHeartbeat.After(u.Since) {
				u.Since = *w.LastHeartbeat
			}
		}
		if wanted && c.none() {
			found = append(found, u)
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	moving, err := queuesWithNamelessWorkers(tx, projectNo)
	return slices.DeleteFunc(found, func(q UnservedQueue) bool { return moving.has(q.Engine, q.Name) }), err
}

// queueSet is a set of queues, in which a queue without a name stands for all of its engine.
type queueSet []rowKey

func (s queueSet) has(engine, queue string) bool {
	return slices.Contains(s, rowKey{engine, queue}) || slices.Contains(s, rowKey{engine, ""})
}
