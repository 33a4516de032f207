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
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func scheduleDefinition(in shape.NewSchedule) schedule.Definition {
	d := schedule.Definition{Scheduler: in.Scheduler, IsEnabled: in.IsEnabled}
	applyScheduleFields(&d.Spec, shape.ScheduleBasics(in.RequiredScheduleBasics), in.ScheduleOptions)
	return d
}

func (a *API) createSchedule(c *call, in shape.NewSchedule) (out shape.WrittenSchedule, err error) {
	s, err := a.Schedules.Create(c.Context(), c.who, c.project, scheduleDefinition(in))
	if err != nil {
		return out, err
	}
	return a.showWrittenSchedule(c, s)
}

// showWrittenSchedule is the response to a change, once another scheduler has had time to confirm it.
func (a *API) showWrittenSchedule(c *call, s schedule.Shown, warnings ...string) (out shape.WrittenSchedule, err error) {
	asked, err := a.awaitScheduler(c, s.Asked)
	if err != nil {
		return out, err
	}
	out = shape.WrittenSchedule{Notes: s.Notes(s.At).Texts(), Warnings: append(a.scheduleWarnings(c, s.Schedule), warnings...),
		Asked: asked, WaitingRuns: s.OpenRuns.Waiting, SentRuns: s.OpenRuns.Sent, WithdrawnRuns: s.OpenRuns.Withdrawn}
	out.Warnings = append(out.Warnings, out.RunWarnings()...)
	if s.Asked != nil {
		s, _, err = a.Schedules.Get(c.Context(), c.project.No, s.ID)
	}
	out.Schedule = showSchedule(&s)
	return out, err
}

// awaitScheduler waits for the command that was sent to another scheduler, if any. The status becomes 202 if it stays open.
func (a *API) awaitScheduler(c *call, command *uuid.UUID) (shape.Asked, error) {
	if command != nil {
		if done, err := a.Schedules.Await(c.Context(), c.project.No, *command); !done {
			c.status = http.StatusAccepted
			return shape.Asked{CommandID: maybeID(command), Pending: true}, err
		}
	}
	return shape.Asked{CommandID: maybeID(command)}, nil
}

// scheduleWarnings warns of engines and schedulers that no agent lists. The change is durable already, so a failure
// to look is only logged.
func (a *API) scheduleWarnings(c *call, schedules ...schedule.Schedule) []string {
	warnings, err := a.Fires.Warnings(c.Context(), c.project.No, schedules...)
	if err != nil {
		a.opts.Log.Warn().Err(err).Msg("engines of schedules not looked at")
	}
	return texts(warnings)
}

func (a *API) patchSchedule(c *call, body deferred[shape.SchedulePatch]) (out shape.WrittenSchedule, err error) {
	in, checks := body.decode()
	if checks.Has("scheduler") { // it says more than the other unknown fields of a schedule that was sent back whole
		unknown := unknownFieldsOf[shape.SchedulePatch](checks.Result)
		checks.Problems = slices.DeleteFunc(checks.Problems, func(p bind.Problem) bool { return slices.Contains(unknown, p.Field) })
		checks.Problems = slices.Insert(checks.Problems, 0, bind.Problem{Field: "scheduler", Rule: "cannot be changed"})
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	s, err := a.Schedules.Update(c.Context(), c.who, c.project.No, c.id("id"), schedule.Patch{IsEnabled: in.IsEnabled,
		Edit: func(s *schedule.Spec) { applyScheduleFields(s, in.ScheduleBasics, in.ScheduleOptions) }})
	if err != nil {
		return out, err
	}
	var warnings []string
	if !s.Ours() && !s.OnlyExpects() && slices.ContainsFunc(checks.Given, affectsRuns) {
		warnings = []string{"Only the record here has changed: " + s.Scheduler + " keeps running the schedule as it is defined there."}
	}
	out, err = a.showWrittenSchedule(c, s, warnings...)
	out.Warnings = append(out.Warnings, howToStopRuns(c.project.Slug, &s.Schedule, s.OpenRuns)...)
	return out, err
}

// howToStopRuns advises on the runs that a change of their schedule has left as they were.
func howToStopRuns(project string, s *schedule.Schedule, open schedule.OpenRuns) (advice []string) {
	if open.Waiting > 0 || open.Sent > 0 {
		stop := "To stop the runs that no agent has acknowledged: `signalbox schedules disable " + s.ID.String() +
			" --withdraw --project " + project + "`"
		if s.IsEnabled {
			stop += ", then enable the schedule again"
		}
		advice = append(advice, stop+".")
	}
	if open.Unfinished != uuid.Nil {
		advice = append(advice, "An earlier run may be queued or under way, and this change does not stop it: `signalbox fires explain "+
			open.Unfinished.String()+" --project "+project+"`.")
	}
	if open.Sent > 0 || open.Unfinished != uuid.Nil {
		advice = append(advice, "To stop a task that was submitted: `signalbox tasks cancel TASK --project "+project+"`.")
	}
	return advice
}

// affectsRuns reports whether a field says when or what a schedule runs. No command passes such a change to another scheduler.
func affectsRuns(field string) bool {
	return !slices.Contains([]string{"name", "is_enabled", "external_id", "source", "source_hash"}, field)
}

func (a *API) deleteSchedule(c *call, q shape.DeleteScheduleQuery) (out shape.Asked, err error) {
	command, err := a.Schedules.Delete(c.Context(), c.who, c.project.No, c.id("id"), q.Forget)
	if err != nil {
		return out, err
	}
	return a.awaitScheduler(c, command)
}

func (a *API) enableSchedule(c *call) (out shape.WrittenSchedule, err error) {
	s, err := a.Schedules.SetEnabled(c.Context(), c.who, c.project.No, c.id("id"), true)
	if err != nil {
		return out, err
	}
	return a.showWrittenSchedule(c, s)
}

func (a *API) disableSchedule(c *call, q shape.DisableScheduleQuery) (out shape.WrittenSchedule, err error) {
	var s schedule.Shown
	if q.Withdraw {
		s, err = a.Schedules.Withdraw(c.Context(), c.who, c.project.No, c.id("id"))
	} else {
		s, err = a.Schedules.SetEnabled(c.Context(), c.who, c.project.No, c.id("id"), false)
	}
	if err != nil {
		return out, err
	}
	return a.showWrittenSchedule(c, s)
}

func (a *API) triggerSchedule(c *call, in shape.ScheduleTrigger) (out shape.TriggeredSchedule, err error) {
	done, err := a.Schedules.Trigger(c.Context(), c.who, c.project.No, c.id("id"), in.FireID.ID())
	if err != nil {
		return out, err
	}
	out.Schedule = showSchedule(&done.Schedule)
	if f := done.Fire; f != nil {
		out.Fire = &shape.Fired{FireID: f.FireID.String(), CommandID: maybeID(f.CommandID), Buffered: f.Buffered, Repeated: f.Repeated}
	}
	out.Asked, err = a.awaitScheduler(c, done.Schedule.Asked)
	return out, err
}

func (a *API) resyncSchedules(c *call) (shape.Resync, error) {
	done, err := a.Schedules.Resync(c.Context(), c.who, c.project.No)
	return shape.Resync{AgentsDispatched: done.AgentsDispatched, SchedulersObserved: done.SchedulersObserved}, err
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
