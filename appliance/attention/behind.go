package attention

import (
	"fmt"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

const (
	// fallingBehind is the link "reason" of a queue that still moves.
	fallingBehind = "falling_behind"
	// behindDelay outlasts the period for which a queue still counts as growing after it has begun to drain.
	behindDelay = task.GrowthPeriod + time.Minute
)

func behindConcern(q *task.GrowingQueue, now time.Time) Concern {
	c := Concern{ID: q.ID, Name: q.Name, Count: q.Queued, Since: q.Since}
	c.Title = fmt.Sprintf("queue %s is falling behind: %d tasks wait, up from %d in %s", q.Name, q.Queued, q.Before, human.Span(task.GrowthTime))
	wait := time.Duration(float64(task.GrowthTime) * float64(q.Queued) / float64(q.Ended))
	c.Detail = "at the current rate, a new task waits " + human.Span(wait) + " or more"
	if q.Running != nil {
		c.Detail = whyStalled(&q.StalledQueue, now) + "; " + c.Detail
	}
	c.delay = behindDelay
	c.group, c.plural = fallingBehind, "{n} queues are falling behind: {names}"
	c.links = map[string]string{"engine": q.Engine, "queue": q.Name, "reason": fallingBehind}
	return c
}

// endOfBehind waits for a short wait: a queue that has only stopped growing is still behind.
func (v survey) endOfBehind(x notify.Subject) (notify.Ending, error) {
	pace, known, err := task.PaceOf(v.tx, x.ProjectNo, x.ID)
	switch name := x.Links["queue"]; {
	case err != nil:
		return notify.Ending{}, err
	case !known:
		return queueUnused(name), nil
	case pace.HasCaughtUp():
		evidence := fmt.Sprintf("%s, and %d finished in the last %s.", human.Plural(pace.Waiting, "task waits", "tasks wait"),
			pace.Ended, human.Span(task.GrowthPeriod))
		return recovered("Resolved: queue "+name+" is no longer behind", evidence), nil
	}
	return notify.Ending{}, nil
}
