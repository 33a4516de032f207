package attention

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// Events stores what happens once, in the transaction of its cause.
type Events struct{ To *notify.Service }

// unnamedWait covers the time for which agents hold events before they upload them. A task's name comes from the process that
// took it and its failure from any, so a task that fails at once is reported in either order.
const unnamedWait = 10 * time.Second

// TaskFailed announces a failure, or one that has just got its name. isFirst marks the first of its group in the transaction.
func (x Events) TaskFailed(tx *store.Tx, f *ingest.FailedTask, g *failure.Group, isFirst bool) error {
	unnamedKey := "unnamed " + strconv.FormatInt(f.EventNo, 10)
	switch isIgnored := g.State == failure.Ignored; {
	case f.Before != nil && isIgnored:
		_, err := x.To.Withdraw(tx, condition.TaskFailed, unnamedKey)
		return err
	case isIgnored, f.Before != nil && f.TaskName == "": // or only its queue is new
		return nil
	}
	name := cmp.Or(f.TaskName, unnamedTask)
	e := notify.Event{Row: condition.TaskFailed, Group: fmt.Sprint(g.Fingerprint, " ", g.StateAt.UnixMicro())} // a regression begins anew
	e.ID, e.ProjectNo, e.Pattern, e.Since, e.Links = g.ID, f.ProjectNo, name, f.OccurredAt, taskLinks(f.Engine, f.TaskID, name)
	e.Title, e.Detail = strings.TrimSuffix("task "+name+" failed: "+task.Headline(f.Exception), ": "), f.Exception
	e.Links["event_id"] = f.EventID.String()
	if f.Queue != "" {
		e.Links["queue"] = f.Queue
	}
	if g.CatchAll() { // what has no group of its own is not one kind
		e.Group = f.Engine + " " + name
	} else if f.TaskName != "" { // otherwise the group goes away if the name still comes
		e.Links["failure_id"] = g.ID.String()
	}
	e.Key = fmt.Sprint(f.ProjectNo, " ", e.Group)
	switch {
	case f.TaskName == "":
		e.Key, e.Delay = unnamedKey, unnamedWait
	case isFirst && g.HasRegressed:
		e.Key, e.Links[notify.IsBackKey] = e.Key+" back", "true"
	}
	if f.Before != nil {
		e.FormerKey = unnamedKey
		if !f.Before.Ignored {
			e.FormerPattern = cmp.Or(f.Before.TaskName, unnamedTask)
		}
	}
	return x.To.Announce(tx, e)
}

// TaskLost announces a task that is lost or orphaned. Those of one worker share a message.
func (x Events) TaskLost(tx *store.Tx, projectNo int64, t *watch.LostTask) error {
	state := task.Orphaned
	if t.IsLost() {
		state = task.Lost
	}
	e := notify.Event{Row: condition.TaskLost, Group: state + " " + t.Worker}
	e.Key, e.ProjectNo, e.Pattern, e.Since = fmt.Sprint(projectNo, " ", e.Group, " ", t.Name), projectNo, t.Name, t.LostAt
	e.Title, e.Name, e.Detail = "task "+t.Name+" "+t.Fate(), t.Name, t.Assessment()
	e.Plural = "{n} tasks were " + task.LossLabel(state) + " on " + task.WorkerPhrase(t.Worker) + ": {names}"
	e.Links = taskLinks(t.Engine, t.TaskID, t.Name)
	e.Links["worker"], e.Links["state"] = t.Worker, state
	return x.To.Announce(tx, e)
}

// CommandEnded implements command.Hook. A project's timeouts share a message, except that "no agent took it" must not stand for a
// command that may have run.
func (x Events) CommandEnded(tx *store.Tx, cmd command.Command) error {
	if cmd.Status != command.TimedOut {
		return nil
	}
	e := notify.Event{Row: condition.CommandTimeout, Group: "No agent took it.", Causes: []notify.CaseID{agentCase(cmd.AgentID)}}
	if cmd.DispatchedAt != nil {
		e.Group = "It was sent to its agent, which returned no result in time. It may have run."
	}
	e.Key, e.ProjectNo, e.Pattern = fmt.Sprint(cmd.ProjectNo, cmd.AgentID, cmd.DispatchedAt != nil, cmd.Action), cmd.ProjectNo, cmd.Action
	e.Wording = notify.Wording{Title: "command " + cmd.Action + " timed out", Plural: "{n} commands timed out: {names}", Name: cmd.Action,
		Detail: e.Group, Next: "signalbox commands explain " + cmd.ID.String()}
	e.Links = map[string]string{"command_id": cmd.ID.String(), "action": cmd.Action}
	if cmd.AgentID != uuid.Nil {
		e.Links["agent_id"] = cmd.AgentID.String()
	}
	if cmd.TargetID != nil {
		e.Links["target_id"] = *cmd.TargetID
	}
	return x.To.Announce(tx, e)
}

// CommandAnswered implements command.Hook.
func (Events) CommandAnswered(*store.Tx, command.Command, bool, *string) error { return nil }

func runEvent(row *condition.Condition, projectNo int64, schedule uuid.UUID, name string, slot time.Time) notify.Event {
	e := notify.Event{Row: row, Group: schedule.String()}
	e.Key, e.ID, e.ProjectNo, e.Pattern = e.Group, schedule, projectNo, name
	e.Links = map[string]string{"schedule_id": e.Group, "schedule": name, "scheduled_for": timeLink(slot)}
	return e
}

// FireExpired announces a run that has waited too long.
func (x Events) FireExpired(tx *store.Tx, f fire.Fire) (err error) {
	e := runEvent(condition.FireExpired, f.ProjectNo, f.ScheduleID, f.ScheduleName, f.ScheduledFor)
	e.Title, e.Links["fire_id"] = "a run of schedule "+f.ScheduleName+" expired", f.FireID.String()
	e.Detail = "No online agent listed the engine " + f.Engine + " before the buffer time ran out."
	if e.Causes, err = enginesAgents(tx, f.ProjectNo, f.Engine); err != nil {
		return err
	}
	outage, err := fire.Outage(tx, fire.Group{ProjectNo: f.ProjectNo, Engine: f.Engine})
	if err != nil {
		return err
	}
	if outage != "" {
		e.Detail = "No agent can submit the task, because " + outage + "."
	}
	return x.To.Announce(tx, e)
}

// Overdue announces a run that was not submitted if a later one stands in for it, which leaves no case.
func (x Events) Overdue(tx *store.Tx, s schedule.Schedule) error {
	overdue, err := fire.ExplainOverdue(tx, &s)
	if err != nil || !overdue.IsOver(&s) {
		return err
	}
	e := runEvent(condition.ScheduleOverdue, s.ProjectNo, s.ID, s.Name, overdue.ScheduledFor)
	e.Title, e.Detail = overdue.Title(s.Name), overdue.String()
	return x.To.Announce(tx, e)
}
