package api

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// scheduleFields are the fields of a schedule that a request may set.
var scheduleFields = []string{"name", "engine", "kind", "expression", "task_name", "timezone", "queue", "priority", "args", "kwargs",
	"catch_up", "is_enabled", "external_id", "source", "source_hash", "day_rule"}

// definition reads a schedule from an object.
func (b *body) definition() schedule.Definition {
	d := schedule.Definition{Name: b.required("name"), Engine: b.required("engine"), Kind: schedule.Kind(b.required("kind")),
		Expression: b.required("expression"), TaskName: b.required("task_name"), Scheduler: optional.Value(b.text("scheduler")),
		Timezone: optional.Value(b.text("timezone")), Queue: b.text("queue"), Priority: optional.Value(b.text("priority")),
		CatchUp: schedule.CatchUp(optional.Value(b.text("catch_up"))), IsEnabled: b.flag("is_enabled"), ExternalID: b.text("external_id"),
		Source: optional.Value(b.text("source")), SourceHash: b.text("source_hash"), DayRule: schedule.DayRule(optional.Value(b.text("day_rule")))}
	if args := b.json("args"); args != nil {
		d.Args = *args
	}
	if kwargs := b.json("kwargs"); kwargs != nil {
		d.Kwargs = *kwargs
	}
	return d
}

func (a *API) createSchedule(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only(append([]string{"scheduler"}, scheduleFields...)...)
	d := b.definition()
	if err := b.err(); err != nil {
		return err
	}
	s, err := a.Schedules.Create(c.Context(), c.who, c.project, d)
	if err != nil {
		return err
	}
	return a.replyWarned(w, c, http.StatusCreated, &s)
}

// replyWarned answers with a schedule that was made or changed.
func (a *API) replyWarned(w http.ResponseWriter, c *call, status int, s *schedule.Shown, warnings ...string) error {
	status, err := a.awaitScheduler(c, s.Asked, status)
	if err != nil {
		return err
	}
	out := shape.WrittenSchedule{Notes: s.Notes(s.At).Texts(), Warnings: append(a.scheduleWarnings(c, s.Schedule), warnings...),
		Asked: showAsked(s.Asked, status), WaitingRuns: s.OpenRuns.Waiting, SentRuns: s.OpenRuns.Sent}
	out.Warnings = append(out.Warnings, out.RunWarnings()...)
	if s.Asked != nil {
		if *s, _, err = a.Schedules.Get(c.Context(), c.project.No, s.ID); err != nil {
			return err
		}
	}
	out.Schedule = showSchedule(s)
	return reply(w, c, status, out)
}

func showAsked(asked *uuid.UUID, status int) shape.Asked {
	return shape.Asked{CommandID: maybeID(asked), Pending: status == http.StatusAccepted}
}

// awaitScheduler waits for the command that was sent to another scheduler, if any. It returns the status of the answer: the
// usual one when the work is done, 202 while the command is open.
func (a *API) awaitScheduler(c *call, asked *uuid.UUID, usual int) (int, error) {
	if asked == nil {
		return usual, nil
	}
	done, err := a.Schedules.Await(c.Context(), c.project.No, *asked)
	if !done {
		return http.StatusAccepted, err
	}
	return usual, nil
}

// scheduleWarnings warns of engines and schedulers that no agent lists. The change is durable already: a failure to look is
// logged and warns of nothing.
func (a *API) scheduleWarnings(c *call, schedules ...schedule.Schedule) []string {
	warnings, err := a.Fires.Warnings(c.Context(), c.project.No, schedules...)
	if err != nil {
		a.opts.Log.Warn().Err(err).Msg("engines of schedules not looked at")
	}
	return texts(warnings)
}

func (a *API) patchSchedule(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	if b.has("scheduler") {
		b.bad("scheduler", "cannot be changed")
	} else {
		b.only(scheduleFields...)
	}
	var p schedule.Patch
	change(b, "name", b.text, &p.Name)
	change(b, "engine", b.text, &p.Engine)
	change(b, "expression", b.text, &p.Expression)
	change(b, "timezone", b.text, &p.Timezone)
	change(b, "task_name", b.text, &p.TaskName)
	change(b, "priority", b.text, &p.Priority)
	change(b, "args", b.json, &p.Args)
	change(b, "kwargs", b.json, &p.Kwargs)
	change(b, "is_enabled", b.flag, &p.IsEnabled)
	change(b, "source", b.text, &p.Source)
	if kind := b.text("kind"); kind != nil {
		p.Kind = access.SetTo(schedule.Kind(*kind))
	}
	if rule := b.text("day_rule"); rule != nil {
		p.DayRule = access.SetTo(schedule.DayRule(*rule))
	}
	if how := b.text("catch_up"); how != nil {
		p.CatchUp = access.SetTo(schedule.CatchUp(*how))
	}
	for name, field := range map[string]*access.Change[*string]{"queue": &p.Queue, "external_id": &p.ExternalID, "source_hash": &p.SourceHash} {
		if b.has(name) {
			*field = access.SetTo(b.text(name))
		}
	}
	if err := b.err(); err != nil {
		return err
	}
	s, err := a.Schedules.Update(c.Context(), c.who, c.project.No, id, p)
	if err != nil {
		return err
	}
	var warnings []string
	if !s.Ours() && slices.ContainsFunc(firingFields, b.has) {
		warnings = []string{"Only the record here has changed: " + s.Scheduler + " goes on firing the schedule as it is defined there."}
	}
	return a.replyWarned(w, c, http.StatusOK, &s, warnings...)
}

// firingFields say when and what a schedule fires. No command takes them to another scheduler.
var firingFields = []string{"engine", "kind", "expression", "timezone", "day_rule", "task_name", "queue", "priority", "args", "kwargs", "catch_up"}

func (a *API) deleteSchedule(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	q := c.query()
	forget := q.flag("forget", false)
	if err := q.err(); err != nil {
		return err
	}
	asked, err := a.Schedules.Delete(c.Context(), c.who, c.project.No, id, forget)
	if err != nil {
		return err
	}
	status, err := a.awaitScheduler(c, asked, http.StatusNoContent)
	if err != nil {
		return err
	}
	if status == http.StatusAccepted {
		return reply(w, c, status, showAsked(asked, status))
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func enableSchedule(enabled bool) handler {
	return func(a *API, w http.ResponseWriter, c *call) error {
		id, err := c.pathID("id")
		if err != nil {
			return err
		}
		q := c.query()
		withdraw := !enabled && q.flag("withdraw", false)
		if err := q.err(); err != nil {
			return err
		}
		var s schedule.Shown
		if withdraw {
			s, err = a.Schedules.Withdraw(c.Context(), c.who, c.project.No, id)
		} else {
			s, err = a.Schedules.SetEnabled(c.Context(), c.who, c.project.No, id, enabled)
		}
		if err != nil {
			return err
		}
		return a.replyWarned(w, c, http.StatusOK, &s)
	}
}

func (a *API) triggerSchedule(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.bodyOr("{}")
	if err != nil {
		return err
	}
	defer b.release()
	b.only("fire_id")
	fireID := uuid.Nil
	if given := b.id("fire_id"); given != nil {
		fireID = *given
	}
	if err := b.err(); err != nil {
		return err
	}
	done, err := a.Schedules.Trigger(c.Context(), c.who, c.project.No, id, fireID)
	if err != nil {
		return err
	}
	status, err := a.awaitScheduler(c, done.Schedule.Asked, http.StatusOK)
	if err != nil {
		return err
	}
	out := shape.TriggeredSchedule{Schedule: showSchedule(&done.Schedule), Asked: showAsked(done.Schedule.Asked, status)}
	if f := done.Fire; f != nil {
		out.Fire = &shape.Fired{FireID: f.FireID.String(), CommandID: maybeID(f.CommandID), Buffered: f.Buffered, Repeated: f.Repeated}
	}
	return reply(w, c, status, out)
}

func (a *API) resyncSchedules(w http.ResponseWriter, c *call) error {
	done, err := a.Schedules.Resync(c.Context(), c.who, c.project.No)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusAccepted, shape.Resync{AgentsDispatched: done.AgentsDispatched, SchedulersObserved: done.SchedulersObserved})
}

// recordScheduleRefusal writes the audit row of a refused change of schedules (agents H.6). Refusals without a known
// credential leave one row for an address and window, so that strangers do not fill the log.
func (a *API) recordScheduleRefusal(r *http.Request, c *call, refused error) {
	var who access.Principal
	var projectNo int64
	if c != nil { // otherwise nobody knows who it was
		who, projectNo = c.who, c.project.No
	}
	action := "schedules.access."
	switch fault.CodeOf(refused) {
	case fault.Unauthenticated:
		action += "unauth"
	case fault.Forbidden, fault.IPDenied:
		action += "denied"
	case fault.NotFound:
		action += "not_found"
	case fault.Invalid, fault.Conflict, fault.TooLarge:
		action += "invalid"
	default:
		return
	}
	ip := who.SourceIP
	release := func() {}
	if who.ID == "" {
		ip = transport.AddrKey(transport.ClientAddr(r.Context()))
		if a.opts.Refusals == nil {
			return
		}
		claim, ok := a.opts.Refusals.Claim(action, ip)
		if !ok {
			return
		}
		release = func() { a.opts.Refusals.Release(claim) }
	}
	meta := map[string]string{"method": r.Method, "path": truncate.Runes(r.URL.Path, 200), "error": string(fault.CodeOf(refused)),
		"message": truncate.Runes(fault.Message(refused), 300)}
	if field, ok := fault.Details(refused)["field"].(string); ok {
		meta["field"] = truncate.Runes(field, 100)
	}
	metadata, err := json.Marshal(meta)
	if err == nil {
		e := audit.Entry{ProjectNo: projectNo, Action: action, TargetType: "schedule", Result: audit.Failed, Outcome: audit.Deny, Metadata: metadata}
		e.UserID, e.SourceIP, e.UserAgent = optional.Of(who.ID), optional.Of(ip), optional.Of(r.UserAgent())
		if id := r.PathValue("id"); len(id) <= 64 {
			e.TargetID = optional.Of(id)
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), refusalTimeout)
		defer cancel()
		err = a.Access.RecordRefusal(ctx, e)
	}
	if err != nil {
		release()
		a.opts.Log.Warn().Err(err).Str("action", action).Msg("audit row of a refusal not written")
	}
}

// changesSchedules reports whether a route is one whose refusals are audited.
func (rt *route) changesSchedules() bool {
	return rt.write && strings.HasPrefix(rt.path, schedulesBase)
}
