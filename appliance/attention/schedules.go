package attention

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/notify"
)

// overdueGroup names the entry of a schedule. A scheduler that has stopped makes all its schedules overdue, so they share one.
// A schedule of ours without another slot cannot recover by itself, and has its own. So has an expected task.
func overdueGroup(s *schedule.Schedule) string {
	if s.Ours() && s.NextRunAt == nil || s.OnlyExpects() {
		return s.ID.String()
	}
	return s.Scheduler
}

func (v survey) overdueKey(group string) string {
	return "overdue-" + uuid.NewSHA1(v.project.ID, []byte(group)).String()
}

// schedulesWithGaps adds an entry for each schedule with missing runs, and returns those schedules. They share no entry, because
// each one's runs have to be checked or made up.
func (v survey) schedulesWithGaps() (listed map[int64]bool, err error) {
	withGaps, err := fire.ListWithGaps(v.tx, v.project.No)
	listed = map[int64]bool{}
	for i := range withGaps {
		s := &withGaps[i]
		listed[s.No] = true
		c := Concern{Key: v.overdueKey(s.ID.String()), ID: s.ID, Name: s.Name,
			Title: s.Explained.Title(s.Name), Detail: s.Explained.Why, Next: s.Explained.Trigger, Count: int64(s.Missing), Since: s.Since}
		c.links = scheduleLinks(&s.Schedule, s.Explained.ScheduledFor)
		c.causes = []notify.CaseID{v.brokerCase(s.Engine), v.refusalCase(s.Engine)}
		v.add(condition.ScheduleOverdue, c)
	}
	return listed, err
}

func (v survey) overdueSchedules() error {
	listed, err := v.schedulesWithGaps()
	if err != nil {
		return err
	}
	overdue, err := schedule.ListOverdue(v.tx, v.project.No)
	overdue = slices.DeleteFunc(overdue, func(s schedule.Schedule) bool { return listed[s.No] })
	if err != nil {
		return err
	}
	if err := v.overdueCases(overdue); err != nil {
		return err
	}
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
		v.list(condition.ScheduleOverdue, Concern{Key: v.overdueKey(group),
			ID: s.ID, Name: s.Name, Title: title, Detail: explained.Why, Next: explained.Trigger,
			Count: n, Since: *s.OverdueAt})
	}
	return nil
}

func (v survey) unconfirmedTriggers() error {
	triggers, err := selectTimedOutTriggers(v.tx, v.project.No, v.tx.Now().Add(-overFor), v.limit())
	for _, t := range triggers {
		c := Concern{ID: t.id, Name: t.schedule, Since: t.at, Detail: "no agent took it, so its task was not submitted"}
		if t.wasSent {
			c.Detail = "an agent may have received it, so check whether the task ran before you trigger it again"
		}
		v.add(condition.TriggerUnconfirmed, c)
	}
	return err
}

func scheduleLinks(s *schedule.Schedule, slot time.Time) map[string]string {
	return map[string]string{"schedule": s.Name, "scheduled_for": slot.UTC().Format(time.RFC3339)}
}

// overdueCases lets the schedules of a scheduler that has stopped share an incident, although each is missed at its own time.
func (v survey) overdueCases(overdue []schedule.Schedule) error {
	type queue struct{ engine, name string }
	behind := map[queue][]notify.CaseID{}
	for i := 0; v.watching && i < len(overdue); i++ {
		s := &overdue[i]
		q := queue{s.Engine, optional.Value(s.Queue)}
		if behind[q] == nil {
			causes, err := v.outagesBehindSchedules(q.engine, q.name)
			if err != nil {
				return err
			}
			behind[q] = causes
		}
		c := Concern{Key: v.overdueKey(s.ID.String()), ID: s.ID, Name: s.Name, Since: *s.OverdueAt}
		c.group, c.sharesCause = overdueGroup(s), !s.Ours() && !s.OnlyExpects()
		c.causes, c.catchAllsOnly = behind[q], s.FirstRunDue
		if s.ReportedBy != nil {
			c.causes = append(slices.Clone(c.causes), agentCase(condition.AgentOffline, *s.ReportedBy))
		}
		c.atOnce = s.Ours() // the next run may end it within seconds, and the one that is missing must still be reported
		explained, err := fire.ExplainOverdue(v.tx, s)
		if err != nil {
			return err
		}
		if explained.IsOver(s) { // the transaction that raised it has sent that
			continue
		}
		c.Title, c.Detail, c.Next = explained.Title(s.Name), explained.Why, explained.Trigger
		c.links = scheduleLinks(s, explained.ScheduledFor)
		v.addUnlisted(condition.ScheduleOverdue, c)
	}
	return nil
}

func (v survey) outagesBehindSchedules(engine, queue string) ([]notify.CaseID, error) {
	causes, err := v.outagesBehindQueue(engine, queue)
	if err != nil {
		return nil, err
	}
	queues, err := selectQueueIDs(v.tx, v.project.No, engine, queue)
	for _, id := range queues {
		causes = append(causes, caseOf(condition.QueueUnserved, id), caseOf(condition.QueueStalled, id))
	}
	return append(causes, v.waitingRunsCase(engine)), err
}

func (v survey) endOfOverdue(x notify.Subject) (notify.Ending, error) {
	s, err := selectScheduleState(v.tx, x.ID)
	switch {
	case err != nil:
		return notify.Ending{}, err
	case s.gone:
		return removed("", "The schedule has been deleted."), nil
	case s.isOverdue: // a later run waits for an agent
		return notify.Ending{}, nil
	case s.seenAt.After(x.Since):
		return recovered("schedule "+s.name+" has run again", ""), nil
	case !s.isEnabled:
		return removed("", "The schedule is disabled."), nil
	}
	return removed("", "Its next run is not due yet. No run has been seen since the alert."), nil
}
