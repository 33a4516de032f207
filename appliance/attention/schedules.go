package attention

import (
	"github.com/google/uuid"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
)

// overdueSchedules makes one entry for each scheduler, since one that has stopped makes all its schedules overdue.
func (v survey) overdueSchedules() error {
	overdue, err := schedule.ListOverdue(v.tx, v.project.No)
	counts := map[string]int64{}
	for i := range overdue {
		counts[overdue[i].Scheduler]++
	}
	for i := range overdue {
		s := &overdue[i]
		n := counts[s.Scheduler]
		if n == 0 {
			continue
		}
		delete(counts, s.Scheduler)
		title := "schedule " + s.Name + " is overdue"
		if n > 1 {
			title = "schedule " + s.Name + " and " + human.Plural(n-1, "other", "others") + " are overdue"
		}
		v.add(condition.ScheduleOverdue, Concern{Key: "overdue-" + uuid.NewSHA1(v.project.ID, []byte(s.Scheduler)).String(),
			ID: s.ID, Name: s.Name, Title: title, Detail: s.WhyOverdue(),
			Count: n, Since: *s.OverdueAt})
	}
	return err
}
