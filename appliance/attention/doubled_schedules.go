package attention

import (
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
)

// doubledSchedules lets the schedules of the same processes share an incident, although each is doubled at its own time.
func (v survey) doubledSchedules() error {
	doubled, err := v.src.Schedules.ListDoubled(v.tx, v.project.No)
	for i := range doubled {
		s := &doubled[i]
		c := Concern{ID: s.ID, Name: s.Name, Since: s.Since, LastAt: s.LastAt, Detail: s.Why()}
		c.explanation = c.Detail
		c.group, c.sharesCause = s.Scheduler, true
		v.add(condition.ScheduleDoubled, c)
	}
	return err
}

// endOfDoubling waits for a slot with one run, because a scheduler that has lost its connection still sends tasks.
func (v survey) endOfDoubling(x notify.Subject) (notify.Ending, error) {
	s, err := selectScheduleState(v.tx, x.ID)
	switch {
	case err != nil:
		return notify.Ending{}, err
	case s.gone:
		return removed("", "The schedule has been deleted."), nil
	case !s.isEnabled:
		return removed("", "The schedule is disabled."), nil
	}
	once, err := schedule.RanOnce(v.tx, x.ProjectNo, x.ID)
	if err != nil || !once {
		return notify.Ending{}, err
	}
	return recovered("schedule "+s.name+" no longer runs more than once", ""), nil
}
