package rule

import (
	"time"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
)

// eventLag is how long after a task has left its queue its event may still be on the way to the database.
const eventLag = 2 * time.Second

// awaitUnseen reports whether the tasks that waited unreported in the queue when the retry became due have all been seen, since one of
// them may be the same work. If not, it has left the run waiting or ended.
//
// A busy queue is never empty, but it is served in order. So the run's depth remembers how many tasks must have arrived before those
// that waited have all had their turn.
func (t turn) awaitUnseen(due time.Time) (bool, error) {
	run, now := t.run, t.tx.Now()
	unseen, err := t.task(run.Target).Unseen(t.tx)
	if err != nil {
		return false, err
	}
	if known := t.queueKnownAt(unseen.CountedAt, due); now.Before(known) {
		return false, t.wait(known, "waiting for a new count of its queue")
	}
	if unseen.Tasks == 0 {
		return true, nil
	}
	hasWaited := run.depth > 0
	if !hasWaited {
		run.depth = unseen.Arrived + unseen.Tasks
	}
	if unseen.Arrived >= run.depth {
		return true, nil
	}
	waited := now.Sub(due)
	if hasWaited && waited >= patience {
		return false, t.leaveToAPerson("its queue still holds tasks that Signalbox has not seen, and one may be the same work. " + retry.ReportSendsAdvice)
	}
	pause := min(max(waited/4, broker.Interval), longestPoll)
	return false, t.wait(now.Add(pause), "waiting to see "+human.Count(unseen.Tasks, "unreported task")+" in its queue, since one may be the same work")
}

// queueKnownAt is when the server will have a count of the queue from after due, and the events of the tasks that left it before that
// count. A count that is overdue will not be renewed soon, so the time has then passed.
func (t turn) queueKnownAt(countedAt, due time.Time) time.Time {
	switch {
	case countedAt.IsZero() || countedAt.After(t.tx.Now()): // the server does not count this queue, or the clock was set back
		return time.Time{}
	case countedAt.Before(due):
		return clock.Later(countedAt, loop.Date(t.o.Clock, t.start)).Add(broker.Interval + eventLag)
	}
	return countedAt.Add(eventLag)
}
