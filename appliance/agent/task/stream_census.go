package task

import (
	"slices"
	"time"

	"signalbox/appliance/agent/celeryevent"
)

const (
	// maxHeadcounts is how many of a worker's latest heartbeats wait for their tasks to end.
	maxHeadcounts = 32
	// maxOpenTasks bounds the tasks that are remembered of one worker. A task that is not remembered only delays a conclusion.
	maxOpenTasks = 10000
)

// census finds the tasks that have left a worker without an event, as those do that raise Ignore. A heartbeat says how many tasks run,
// but not which. Once that many of the earlier starts have ended, the others were not running. All times are the worker's.
type census struct {
	open   map[string]time.Time // when each task without an end was started
	counts []headcount          // the oldest first
}

type headcount struct {
	at      time.Time
	running int64 // of those that were then, and have not ended since
}

// hear returns the tasks that the event shows to have left.
func (c *census) hear(e *celeryevent.Event) (left []string) {
	switch e.Type {
	case celeryevent.TaskStarted:
		if c.open == nil {
			c.open = map[string]time.Time{}
		}
		if len(c.open) < maxOpenTasks {
			c.open[e.TaskID] = e.At
		}
		return nil
	case celeryevent.WorkerHeartbeat, celeryevent.WorkerOffline:
		if e.Active != nil && len(c.open) > 0 {
			c.counts = append(c.counts[max(len(c.counts)-maxHeadcounts+1, 0):], headcount{e.At, *e.Active})
		}
	case celeryevent.TaskSucceeded, celeryevent.TaskFailed, celeryevent.TaskRetried, celeryevent.TaskRevoked, celeryevent.TaskRejected:
		c.ended(e.TaskID, e.At)
	}
	return c.conclude()
}

func (c *census) ended(taskID string, at time.Time) {
	started, known := c.open[taskID]
	delete(c.open, taskID)
	for i := range c.counts {
		if count := &c.counts[i]; known && started.Before(count.at) && at.After(count.at) {
			count.running--
		}
	}
}

func (c *census) conclude() (left []string) {
	for i, count := range slices.Backward(c.counts) {
		if count.running > 0 {
			continue
		}
		for id, started := range c.open {
			if started.Before(count.at) {
				left = append(left, id)
				delete(c.open, id)
			}
		}
		c.counts = c.counts[i+1:]
		break
	}
	return left
}
