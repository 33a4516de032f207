package server

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/attention"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// onFailure is all that follows new failures of tasks, in the transaction that stores their events.
func (p *agents) onFailure(tx *store.Tx, failed []task.FailedTask) error {
	groups, err := p.recorder.Record(tx, failed)
	if err != nil {
		return err
	}
	for i, g := range groups {
		trend.JournalOf(tx, g.ProjectNo).Failure(failed[i].OccurredAt, g.ID)
	}
	return p.showToRules(tx, failed, groups)
}

// onNamedLate regroups stored failures, and gives them to the rules that only their task's name or queue makes fit.
func (p *agents) onNamedLate(tx *store.Tx, again []task.FailedTask) error {
	failed, groups, err := p.recorder.Recall(tx, again)
	if err != nil || len(failed) == 0 {
		return err
	}
	return p.showToRules(tx, failed, groups)
}

// showToRules gives failures to the rules of notification and of automation.
func (p *agents) showToRules(tx *store.Tx, failed []task.FailedTask, groups []*failure.Group) error {
	for i, g := range groups {
		if g.State == failure.Ignored { // nobody is told of what people chose to ignore
			if err := p.notify.OnFailureIgnored(tx, failed[i]); err != nil {
				return err
			}
			continue
		}
		key, id := g.Fingerprint, g.ID
		if g.CatchAll() {
			key, id = "", uuid.Nil // by task then: what has no group of its own is not one kind
		}
		if failed[i].TaskName == "" {
			id = uuid.Nil // the group goes away if the name still comes
		}
		isNews, err := p.isNews(tx, g, &failed[i], slices.Index(groups, g) == i)
		if err != nil {
			return err
		}
		if err := p.notify.OnTaskFailed(tx, failed[i], key, id, isNews); err != nil {
			return err
		}
	}
	return p.rules.OnFailures(tx, failed, groups)
}

// isNews reports whether a failure begins a problem. Of a group's failures in one transaction only the first can.
func (p *agents) isNews(tx *store.Tx, g *failure.Group, f *task.FailedTask, first bool) (bool, error) {
	if !first || g.IsNews {
		return first, nil
	}
	if !p.notify.HasCatchAll() { // nobody else asks, and the answer takes a read of the trends
		return false, nil
	}
	return attention.HadRecovered(tx, g, f.OccurredAt)
}

// timedOutCommands collects commands that had no result in time.
type timedOutCommands struct{ *notify.Service }

// CommandAnswered implements command.Hook.
func (timedOutCommands) CommandAnswered(*store.Tx, command.Command, bool, *string) error {
	return nil
}

// fireNews collects what people want to know of fires.
type fireNews struct{ n *notify.Service }

func newsOf(f *fire.Fire, reason string) notify.Fire {
	return notify.Fire{
		ProjectNo:    f.ProjectNo,
		ScheduleID:   f.ScheduleID,
		ScheduleName: f.ScheduleName,
		FireID:       f.FireID,
		ScheduledFor: f.ScheduledFor,
		Reason:       reason,
	}
}

// FireBuffered implements fire.News.
func (x fireNews) FireBuffered(tx *store.Tx, f fire.Fire) error {
	why, err := outageOr(tx, &f, "No online agent lists the engine "+f.Engine+".")
	if err != nil {
		return err
	}
	return x.n.FireBuffered(tx, newsOf(&f, why))
}

// FireExpired implements fire.News.
func (x fireNews) FireExpired(tx *store.Tx, f fire.Fire) error {
	why, err := outageOr(tx, &f, "No online agent listed the engine "+f.Engine+" before the buffer time ran out.")
	if err != nil {
		return err
	}
	return x.n.FireExpired(tx, newsOf(&f, why))
}

// outageOr names the broker's outage if that is why no agent takes the run, and returns the other reason if not.
func outageOr(tx store.Reader, f *fire.Fire, other string) (string, error) {
	outage, err := fire.Outage(tx, fire.Group{ProjectNo: f.ProjectNo, Engine: f.Engine})
	if outage == "" {
		return other, err
	}
	return "No agent can submit the task, because " + outage + ".", nil
}

// BreakerTripped implements fire.News.
func (x fireNews) BreakerTripped(tx *store.Tx, s schedule.Schedule, reason string) error {
	return x.n.BreakerTripped(tx, notify.Fire{
		ProjectNo:    s.ProjectNo,
		ScheduleID:   s.ID,
		ScheduleName: s.Name,
		Reason:       reason,
	})
}

func (x fireNews) overdue(tx *store.Tx, s schedule.Schedule) error {
	overdue, err := fire.ExplainOverdue(tx, &s)
	if err != nil || !overdue.IsOver(&s) { // otherwise it is a case
		return err
	}
	return x.n.RunSkipped(tx, overdue.Title(s.Name), notify.Fire{ProjectNo: s.ProjectNo, ScheduleID: s.ID, ScheduleName: s.Name,
		ScheduledFor: overdue.ScheduledFor, Reason: overdue.String()})
}

// onSnapshot is a method because the router is built before the schedules.
func (p *agents) onSnapshot(tx *store.Tx, from agent.Peer, occurredAt time.Time, data string) error {
	return p.schedules.OnSnapshot(tx, from, occurredAt, data)
}

// doubledSchedules is a method because the fires are built before the schedules.
func (p *agents) doubledSchedules(tx store.Reader, projectNo int64) ([]schedule.Doubled, error) {
	return p.schedules.ListDoubled(tx, projectNo)
}
