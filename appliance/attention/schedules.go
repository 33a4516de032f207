package attention

import (
	"github.com/google/uuid"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
)

// overdueGroup names the entry of a schedule. A scheduler that has stopped makes all its schedules overdue, so they share one.
// A schedule of ours without another slot cannot recover by itself, and has its own.
func overdueGroup(s *schedule.Schedule) string {
	if s.Ours() && s.NextRunAt == nil {
		return s.ID.String()
	}
	return s.Scheduler
}

func (v survey) overdueSchedules() error {
	overdue, err := schedule.ListOverdue(v.tx, v.project.No)
	counts := map[string]int64{}
	for i := range overdue {
		counts[overdueGroup(&overdue[i])]++
	}
	for i := range overdue {
		s := &overdue[i]
		group := overdueGroup(s)
		n := counts[group]
		if n == 0 {
			continue
		}
		delete(counts, group)
		explained, err := fire.ExplainOverdue(v.tx, s)
		if err != nil {
			return err
		}
		title := "schedule " + s.Name + " is overdue"
		if n > 1 {
			title = "schedule " + s.Name + " and " + human.Plural(n-1, "other", "others") + " are overdue"
		}
		v.add(condition.ScheduleOverdue, Concern{Key: "overdue-" + uuid.NewSHA1(v.project.ID, []byte(group)).String(),
			ID: s.ID, Name: s.Name, Title: title, Detail: explained.Why, Next: explained.Trigger,
			Count: n, Since: *s.OverdueAt})
	}
	return err
}
