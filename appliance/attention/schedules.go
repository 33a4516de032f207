package attention

import (
	"slices"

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

func (v survey) overdueKey(group string) string {
	return "overdue-" + uuid.NewSHA1(v.project.ID, []byte(group)).String()
}

// unconfirmedRuns adds an entry for each schedule with an unconfirmed run, and returns those schedules. They share no entry, because
// each run has to be checked.
func (v survey) unconfirmedRuns() (listed map[int64]bool, err error) {
	unconfirmed, err := fire.ListUnconfirmed(v.tx, v.project.No)
	if err != nil {
		return nil, err
	}
	listed = map[int64]bool{}
	for i := range unconfirmed {
		s := &unconfirmed[i]
		listed[s.No] = true
		entry := Concern{Key: v.overdueKey(s.ID.String()), ID: s.ID, Name: s.Name, Title: fire.Overdue{Unconfirmed: true}.Title(s.Name),
			Detail: s.Run.Why(), Count: 1, Since: s.Run.Since()}
		if s.OverdueAt != nil {
			explained, err := fire.ExplainOverdue(v.tx, &s.Schedule)
			if err != nil {
				return nil, err
			}
			entry.Title = explained.Title(s.Name)
			entry.Detail = explained.Why
		}
		v.add(condition.ScheduleOverdue, entry)
	}
	return listed, nil
}

// schedulesWithGaps adds an entry for each schedule that lacks runs and is neither listed nor overdue.
func (v survey) schedulesWithGaps(listed map[int64]bool) error {
	withGaps, err := fire.ListWithGaps(v.tx, v.project.No)
	for i := range withGaps {
		s := &withGaps[i]
		if listed[s.No] || s.OverdueAt != nil {
			continue
		}
		v.add(condition.ScheduleOverdue, Concern{Key: v.overdueKey(s.ID.String()), ID: s.ID, Name: s.Name,
			Title: fire.Overdue{Overtaken: true}.Title(s.Name), Detail: s.Runs.Why(), Count: s.Runs.Count, Since: s.Runs.Since()})
	}
	return err
}

func (v survey) overdueSchedules() error {
	listed, err := v.unconfirmedRuns()
	if err != nil {
		return err
	}
	if err := v.schedulesWithGaps(listed); err != nil {
		return err
	}
	overdue, err := schedule.ListOverdue(v.tx, v.project.No)
	overdue = slices.DeleteFunc(overdue, func(s schedule.Schedule) bool { return listed[s.No] })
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
		title := explained.Title(s.Name)
		if n > 1 {
			title = "schedule " + s.Name + " and " + human.Plural(n-1, "other", "others") + " are overdue"
		}
		v.add(condition.ScheduleOverdue, Concern{Key: v.overdueKey(group),
			ID: s.ID, Name: s.Name, Title: title, Detail: explained.Why, Next: explained.Trigger,
			Count: n, Since: *s.OverdueAt})
	}
	return err
}
