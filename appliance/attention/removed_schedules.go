package attention

import (
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
)

// redeployTime lets a deploy finish. Its first new process may lack entries that only the scheduler's own process knows.
const redeployTime = 5 * time.Minute

func (v survey) removedSchedules() error {
	removed, err := schedule.ListUnexpectedlyRemoved(v.tx, v.project.No)
	for i := range removed {
		s := &removed[i]
		c := Concern{ID: s.ID, Name: s.Name, Since: s.At}
		c.Title = "schedule " + s.Name + " has disappeared from " + s.Scheduler
		c.Detail = "It sent " + s.TaskName + ". If the removal is a mistake, undo it in " + s.Scheduler + ". Otherwise delete the schedule here too."
		c.explanation = "If the removal is a mistake, undo it in " + s.Scheduler + ". Otherwise delete each removed schedule here too."
		c.delay = redeployTime
		v.add(condition.ScheduleRemoved, c)
	}
	return err
}

func (v survey) endOfRemoval(x notify.Subject) (notify.Ending, error) {
	s, err := selectScheduleState(v.tx, x.ID)
	switch {
	case err != nil:
		return notify.Ending{}, err
	case !s.gone:
		return recovered("schedule "+s.name+" is back", ""), nil
	case v.tx.Now().Sub(x.Since) >= schedule.KeepRemoved:
		return expired, nil
	}
	return removed("", "The schedule has been deleted or replaced."), nil
}
