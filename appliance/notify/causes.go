package notify

import (
	"cmp"
	"strconv"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

const unnamedTask = "unknown"

// HasCatchAll reports whether an automation rule may have the trigger NeedsAttention.
func (s *Service) HasCatchAll() bool { return s.automates(string(NeedsAttention)) }

// OnTaskFailed collects a failure of a task. groupKey is the fingerprint of the failure; "" groups by engine and task
// name. group is the id of its failure group, or uuid.Nil when it has none of its own. isNews marks the failure that starts a
// problem, which alone reaches catch-alls.
func (s *Service) OnTaskFailed(tx *store.Tx, f task.FailedTask, groupKey string, group uuid.UUID, isNews bool) error {
	rules, err := s.rules(tx)
	if err != nil {
		return err
	}
	name, formerName := cmp.Or(f.TaskName, unnamedTask), ""
	if f.Before != nil {
		if f.TaskName == "" { // only its queue is new
			return nil
		}
		waited, err := deleteUnnamed(tx, f.EventNo)
		if err != nil {
			return err
		}
		isNews = isNews && waited
		if !waited && !f.Before.Ignored {
			formerName = cmp.Or(f.Before.TaskName, unnamedTask)
		}
	}
	mayBeNews := isNews || f.TaskName == ""
	if len(rules[indexKey{f.ProjectNo, TaskFailed}]) == 0 && !(mayBeNews && s.HasCatchAll()) {
		return nil
	}
	if groupKey == "" {
		groupKey = f.Engine + "\n" + name
	}
	exception := task.Headline(f.Exception)
	title := "task " + name + " failed"
	if exception != "" {
		title += ": " + exception
	}
	links := map[string]string{"engine": f.Engine, "task_id": f.TaskID, "task_name": name, "event_id": f.EventID.String()}
	if group != uuid.Nil {
		links["failure_id"] = group.String()
	}
	if f.Queue != "" {
		links["queue"] = f.Queue
	}
	o := Occurrence{ProjectNo: f.ProjectNo, Trigger: TaskFailed, Name: name, FormerName: formerName, GroupKey: groupKey,
		Title: title, Detail: f.Exception, At: f.OccurredAt, Links: links, Routine: !isNews}
	if f.TaskName == "" {
		return s.awaitName(tx, f.EventNo, &o)
	}
	return s.Collect(tx, o)
}

// CommandEnded implements command.Hook: commands that had no result in time are collected. The commands of a bulk
// retry are told together.
func (s *Service) CommandEnded(tx *store.Tx, cmd command.Command) error {
	if cmd.Status != command.TimedOut {
		return nil
	}
	causes, err := outageOfAgent(tx, cmd.AgentID, s.beforeGrace(tx))
	if err != nil {
		return err
	}
	key := "action:" + cmd.Action
	if cmd.ParentNo != 0 {
		key = "parent:" + strconv.FormatInt(cmd.ParentNo, 10)
	}
	links := map[string]string{"command_id": cmd.ID.String(), "action": cmd.Action}
	if cmd.AgentID != uuid.Nil {
		links["agent_id"] = cmd.AgentID.String()
	}
	if cmd.TargetID != nil {
		links["target_id"] = *cmd.TargetID
	}
	state := "No agent took it."
	if cmd.DispatchedAt != nil {
		state = "It was sent to its agent, which returned no result in time. It may have run."
		key += ":sent" // a message shows only the newest of a group, and "no agent took it" must not stand for this one
	}
	return s.Collect(tx, Occurrence{ProjectNo: cmd.ProjectNo, Trigger: CommandTimeout, Name: cmd.Action, GroupKey: key,
		Title: "command " + cmd.Action + " timed out", Detail: state, At: tx.Now(), Links: links, Causes: causes})
}

// Fire is what is told of a schedule's fire. ScheduleID and ScheduleName are needed.
type Fire struct {
	ProjectNo    int64
	ScheduleID   uuid.UUID
	ScheduleName string
	FireID       uuid.UUID // uuid.Nil: it is about the schedule as a whole
	ScheduledFor time.Time // zero: not told
	Reason       string    // a sentence
}

// FireBuffered collects a fire that waits for an agent.
func (s *Service) FireBuffered(tx *store.Tx, f Fire) error {
	return s.fire(tx, FireBuffered, "a run of schedule "+f.ScheduleName+" is waiting for an agent", f)
}

// FireExpired collects a fire that waited too long.
func (s *Service) FireExpired(tx *store.Tx, f Fire) error {
	return s.fire(tx, FireExpired, "a run of schedule "+f.ScheduleName+" expired", f)
}

// BreakerTripped collects a schedule that was turned off because its fires failed.
func (s *Service) BreakerTripped(tx *store.Tx, f Fire) error {
	return s.fire(tx, CircuitBreaker, "schedule "+f.ScheduleName+" was disabled by its circuit breaker", f)
}

// RunSkipped collects a run that was not submitted and that a later one stands in for, so that its schedule is not left overdue.
func (s *Service) RunSkipped(tx *store.Tx, title string, f Fire) error {
	return s.fire(tx, ScheduleOverdue, title, f)
}

func (s *Service) fire(tx *store.Tx, t Trigger, title string, f Fire) error {
	facts, err := selectScheduleFacts(tx, f.ScheduleID)
	if err != nil {
		return err
	}
	causes, err := s.outageBehindSchedule(tx, t, f.ProjectNo, facts.engine)
	if err != nil {
		return err
	}
	// The first run that waits stands for those behind it, and for their expiry.
	routine := t == FireExpired || t == FireBuffered && facts.waiting > 1
	links := map[string]string{"schedule_id": f.ScheduleID.String(), "schedule": f.ScheduleName}
	if f.FireID != uuid.Nil {
		links["fire_id"] = f.FireID.String()
	}
	if !f.ScheduledFor.IsZero() {
		links["scheduled_for"] = f.ScheduledFor.UTC().Format(time.RFC3339)
	}
	return s.Collect(tx, Occurrence{ProjectNo: f.ProjectNo, Trigger: t, Name: f.ScheduleName, GroupKey: f.ScheduleID.String(),
		Title: title, Detail: f.Reason, At: tx.Now(), Links: links, Causes: causes, Routine: routine, IsEvent: t == ScheduleOverdue})
}

func (s *Service) outageBehindSchedule(tx store.Reader, t Trigger, projectNo int64, engine string) ([]Cause, error) {
	switch t {
	case FireBuffered: // an agent that returns within its grace period takes the waiting runs, so they need no alert either
		return outageOfEngine(tx, projectNo, engine, tx.Now())
	case FireExpired:
		return outageOfEngine(tx, projectNo, engine, s.beforeGrace(tx))
	}
	return nil, nil // it stays so when the outage ends
}

// beforeGrace is the latest time at which an outage that is reported by now can have begun.
func (s *Service) beforeGrace(tx store.Reader) time.Time { return tx.Now().Add(-s.opts.Grace) }
