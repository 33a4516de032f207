package task

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A task that ran during a gap looks like one that the broker lost. Heartbeats tell the two apart by number: each says how many
// tasks its process has started, so the starts that were not heard can be counted.

// maxCountedSubscriptions bounds the subscriptions whose unheard starts are remembered.
const maxCountedSubscriptions = 20

// startCounter counts the unheard starts of a project's workers. It outlives a subscription, but not the server. After a restart,
// all that a process has ever started counts as unheard.
type startCounter struct {
	mu        sync.Mutex
	processes map[countedProcess]*startCount
	unheard   unheardStarts
}

type countedProcess struct {
	worker string
	pid    int64
}

type startCount struct {
	reported   int64     // by its latest heartbeat
	heardSince int64     // starts after that heartbeat
	sentAt     time.Time // of that heartbeat, by the worker's clock
	heardAt    time.Time
}

// unheardStarts has an entry for each subscription, the oldest first.
type unheardStarts []unheardBefore

// unheardBefore is the number of starts that a subscription has found missing, most of them from the gap before it.
type unheardBefore struct {
	began  time.Time
	starts int64
}

// take uses up a start from a gap in which the task was due, and reports whether there was one.
func (all unheardStarts) take(dueAt time.Time) bool {
	for i := range all {
		if all[i].starts > 0 && dueAt.Before(all[i].began) {
			all[i].starts--
			return true
		}
	}
	return false
}

// startCounterOf returns the project's counter, and whether this is its first use since the server started.
func (r *Router) startCounterOf(projectNo int64) (c *startCounter, isFirst bool) {
	stored, found := r.startCounters.LoadOrStore(projectNo, &startCounter{processes: map[countedProcess]*startCount{}})
	return stored.(*startCounter), !found
}

func (c *startCounter) subscribed(at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unheard = append(c.unheard, unheardBefore{began: at})
	c.unheard = c.unheard[max(len(c.unheard)-maxCountedSubscriptions, 0):]
}

// hearStart counts a start that has an event.
func (c *startCounter) hearStart(e *Heard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countOf(e).heardSince++
}

// hearWorker compares the total in a worker's event with the starts that were heard. A heartbeat can overtake a start that it
// counts, so the difference may be negative, which corrects the previous one.
func (c *startCounter) hearWorker(e *Heard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.countOf(e)
	if e.Processed == nil || e.At.Before(count.sentAt) {
		return
	}
	if *e.Processed < count.reported { // a pid repeats in containers, but a new process counts its tasks anew
		count.reported = 0
		count.heardSince = 0
	}
	c.unheard[len(c.unheard)-1].starts += *e.Processed - count.reported - count.heardSince
	count.reported = *e.Processed
	count.heardSince = 0
	count.sentAt = e.At
}

// countOf returns the count of the event's process. Beyond the limit of workers, that is not remembered.
func (c *startCounter) countOf(e *Heard) *startCount {
	process := countedProcess{e.Hostname, e.PID}
	count := c.processes[process]
	if count == nil {
		count = &startCount{}
	}
	count.heardAt = e.Arrived
	if len(c.processes) < maxStreamWorkers {
		c.processes[process] = count
	}
	return count
}

// forgetSilent drops the processes that have not been heard since the time.
func (c *startCounter) forgetSilent(since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.processes, func(_ countedProcess, count *startCount) bool { return count.heardAt.Before(since) })
}

// snapshot returns a copy for a transaction to take from. After the commit, keep stores what is left.
func (c *startCounter) snapshot() unheardStarts {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.unheard)
}

func (c *startCounter) keep(left unheardStarts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unheard = left
}
