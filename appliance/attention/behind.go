package attention

import (
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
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
	c := Concern{ID: q.ID, Name: q.Name, Count: q.Queued, Since: q.Since, Reason: fallingBehind}
	c.Title = fmt.Sprintf("queue %s is falling behind: %d tasks wait, up from %d in %s", q.Name, q.Queued, q.Before, human.Span(task.GrowthTime))
	c.Detail = "at the current rate, a new task waits " + human.Span(q.Wait) + " or more"
	if q.Running != nil {
		c.Detail = whyStalled(&q.StalledQueue, now) + "; " + c.Detail
	}
	c.delay = behindDelay
	c.group, c.plural = fallingBehind, "{n} queues are falling behind: {names}"
	c.links = map[string]string{"engine": q.Engine, "queue": q.Name, "reason": fallingBehind}
	return c
}

// queuesStillBehind lists those that were reported as falling behind, and have stopped growing without draining. Their incidents are
// open, so they need no case. The queues in except have an entry.
func (v survey) queuesStillBehind(except []uuid.UUID) error {
	for _, x := range v.reported(condition.QueueStalled) {
		if x.ProjectNo != v.project.No || x.Links["reason"] != fallingBehind || slices.Contains(except, x.ID) {
			continue
		}
		pace, known, err := task.PaceOf(v.tx, x.ProjectNo, x.ID)
		if err != nil {
			return err
		}
		if !known || pace.Waiting <= pace.Ended {
			continue
		}
		c := Concern{ID: x.ID, Name: x.Links["queue"], Count: pace.Waiting, Since: x.Since, Reason: fallingBehind}
		c.Title = "queue " + c.Name + " is still behind: " + human.Plural(pace.Waiting, "task waits", "tasks wait")
		c.Detail = fmt.Sprintf("%d finished in the last %s", pace.Ended, human.Span(task.GrowthPeriod))
		v.list(condition.QueueStalled, c)
	}
	return nil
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
		return recovered("queue "+name+" is no longer behind", evidence), nil
	}
	return notify.Ending{}, nil
}
