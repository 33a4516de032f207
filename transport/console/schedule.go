package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/agent/schedule"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

const pastRunsShown = 10

type scheduleView struct {
	scheduleRow
	Slug     string
	Why      *why
	Next     nextRuns
	Misfires []shape.Misfire
}

func (s scheduleView) CatchUpText() string { return labelOf(catchUpOptions, s.CatchUp) }

func labelOf(choices []option, value string) string {
	if i := slices.IndexFunc(choices, func(o option) bool { return o.Value == value }); i >= 0 {
		return choices[i].Label
	}
	return words(value)
}

func schedulePage(v *visit, id string) (_ *page, err error) {
	var s shape.ScheduleDetail
	if err := v.get(v.api("schedules", id), &s); err != nil {
		return nil, err
	}
	d := &scheduleView{scheduleRow: scheduleRow{Schedule: s.Schedule, zone: v.scheduleZone(s.Timezone)}, Slug: v.project.Slug, Misfires: s.Misfires}
	recent := bind.Values(shape.ScheduleFiresQuery{Limit: pastRunsShown})
	if err := v.get(withQuery(v.api("schedules", id, "fires"), recent), &d.Runs); err != nil {
		return nil, err
	}
	if d.Why, err = v.whySchedule(d.Slug, id); err != nil {
		return nil, err
	}
	d.trimWhy(s.Warnings)
	if !s.IsEnabled {
		d.Next.Instead = "None while the schedule is disabled."
	} else if s.ExpectedBy != nil {
		d.Next.Instead = "A run is expected by " + d.Local(s.ExpectedBy) + "."
		if !d.OnlyExpects() {
			d.Next.Instead = s.Scheduler + " runs this schedule. " + d.Next.Instead
		}
	} else if d.OnlyExpects() {
		d.Next.Instead = "Signalbox starts to wait for it once a worker has reported any task."
	} else if d.Next, err = v.nextRuns(shape.SchedulePreviewQuery{ScheduleID: shape.UUID(id)}); err != nil {
		return nil, err
	}
	return &page{View: "schedule", Data: d, Title: s.Name, State: d.State(), Lead: d.lead(), Actions: v.scheduleActions(&s.Schedule),
		Crumbs: []link{{Label: "Schedules", URL: v.projectURL("schedules")}}, CLI: v.cli("schedules", "show", short(id)), Live: true}, nil
}

// trimWhy fits the explanation to the schedule's state. A schedule that simply works needs none.
func (s *scheduleView) trimWhy(warnings []string) {
	switch state := s.State(); {
	case s.Why.Held:
		s.Why.Summary, s.Why.Next = "It has runs that are held after a restore.", shape.NextStep{}
	case state == "waiting":
		s.Why.Summary, s.Why.Next = "Its runs are waiting for an agent.", shape.NextStep{}
	case state == "overdue" && s.Ours(): // the server knows whether the task was submitted
		s.Why.Tone, s.Why.Next = "bad", shape.NextStep{}
	case state == "overdue":
		s.Why.Summary, s.Why.Tone, s.Why.Next = "Its runs have stopped coming.", "bad", shape.NextStep{}
		s.Why.Advice = cmp.Or(s.Why.Advice, "Check that "+schedule.Sender(s.Scheduler)+" is running and that a worker consumes the queue.")
	case len(warnings) > 0:
		s.Why.Summary, s.Why.Tone = "It has an unconfirmed run, which may have run.", "bad"
	case state == "failing" && len(s.Runs) > 0 && s.Runs[0].Unconfirmed:
		s.Why.Summary = "Its last run is unconfirmed and may have run."
	case state == "failing" && s.ConsecutiveFailures == 0:
		s.Why.Summary, s.Why.Tone = "The task of its last finished run failed.", "bad"
	case state == "failing":
		s.Why.Summary, s.Why.Tone = "It has failed "+count(s.ConsecutiveFailures, "time", "times in a row")+".", "bad"
	case state == "enabled" && s.Ours() && len(s.Why.Story) == 0:
		s.Why = nil
	}
}

func (s *scheduleView) lead() string {
	lead := "It has not run yet."
	if !s.Ours() {
		lead = "No run has been seen yet."
	}
	if s.LastRunAt != nil {
		lead = "Last run: " + s.Local(s.LastRunAt) + "."
	}
	if len(s.Runs) > 0 {
		lead = "Last run: " + s.Local(&s.Runs[0].ScheduledFor) + " (" + s.Runs[0].State().Word + ")."
	}
	if s.IsEnabled && s.NextRunAt != nil {
		lead += " Next run: " + s.Local(s.NextRunAt) + "."
	}
	return lead
}

func (v *visit) scheduleActions(s *shape.Schedule) []action {
	if !v.may(http.MethodPatch, v.api("schedules", s.ID)) {
		return nil
	}
	to := func(verb string) string { return v.projectURL("schedules", s.ID, verb) }
	if s.ReportedBy != nil {
		return []action{{Label: "Forget…", URL: to("delete")}}
	}
	first := []action{{Label: "Enable", URL: to("enable"), Icon: "play", Post: true, Tone: "primary"}}
	if s.IsEnabled {
		first = []action{{Label: "Run now…", URL: to("run"), Icon: "play", Tone: "primary"},
			{Label: "Disable", URL: to("disable"), Post: true}}
	}
	if s.IsEnabled && s.Scheduler == schedule.External {
		first = first[1:]
	}
	return append(first, action{Label: "Edit", URL: to("edit"), Link: true},
		action{Label: "Delete…", URL: to("delete"), Tone: "danger"})
}

// scheduleToChange reads the path's schedule for a visitor who may change it.
func (v *visit) scheduleToChange() (s shape.Schedule, err error) {
	at := v.api("schedules", v.PathValue("id"))
	if err = v.need(http.MethodPatch, at); err == nil {
		err = v.get(at, &s)
	}
	return s, err
}

// askedScheduler leads to the command that another scheduler has not answered yet.
func (v *visit) askedScheduler(asked shape.Asked, scheduler string) *page {
	return done(v.projectURL("commands", asked.CommandID), "Sent to "+scheduler+", which has not answered yet.")
}

func switchSchedule(verb, undo string) handler {
	return func(v *visit) (*page, error) {
		var s shape.WrittenSchedule
		if err := v.call(http.MethodPost, v.api("schedules", v.PathValue("id"), verb), nil, &s); err != nil {
			return nil, err
		}
		if s.Pending {
			return v.askedScheduler(s.Asked, s.Scheduler), nil
		}
		text := strings.TrimSpace(s.Name + " is " + verb + "d. " + strings.Join(s.RunWarnings(), " "))
		return done(v.back(v.projectURL("schedules", s.ID)), text).withUndo(v.projectURL("schedules", s.ID, undo)), nil
	}
}

func runScheduleForm(v *visit, s shape.Schedule) (*form, error) {
	var detail shape.ScheduleDetail
	if err := v.get(v.api("schedules", s.ID), &detail); err != nil {
		return nil, err
	}
	text := append([]string{"This submits " + s.TaskName + " once, in addition to its scheduled runs."}, detail.Warnings...)
	return &form{Title: "Run " + s.Name + " now?", Text: text,
		Verb: "Run now", Cancel: v.projectURL("schedules", s.ID), CLI: v.cli("schedules", "trigger", short(s.ID)),
		Do: func() (*page, error) {
			var made shape.TriggeredSchedule
			body := shape.ScheduleTrigger{FireID: shape.UUID(v.requestID())}
			if err := v.call(http.MethodPost, v.api("schedules", s.ID, "trigger"), body, &made); err != nil {
				return nil, err
			}
			if made.Fire == nil {
				return goTo(v.projectURL("commands", made.CommandID)), nil
			}
			return goTo(v.projectURL("fires", made.Fire.FireID)), nil
		}}, nil
}

func deleteScheduleForm(v *visit, s shape.Schedule) (*form, error) {
	f := &form{Title: "Delete " + s.Name + "?", Confirm: s.Name, Verb: "Delete schedule", Danger: true,
		Text: []string{"This deletes the schedule, its run history and any runs that are waiting. To keep them, disable it instead.",
			"A run that was sent to an agent already may still run."},
		Cancel: v.projectURL("schedules", s.ID), CLI: v.cli("schedules", "delete", short(s.ID))}
	if s.ReportedBy != nil {
		f.Title, f.Verb, f.Confirm, f.CLI = "Forget "+s.Name+"?", "Forget schedule", "", v.cli("schedules", "delete", short(s.ID), "--forget")
		f.Text = []string{"This removes the schedule, its run history and its alert from Signalbox. " + s.Scheduler +
			" is not changed, and the schedule is listed again if an agent still reports it."}
	} else if s.Scheduler == schedule.External {
		f.Confirm, f.Text = "", []string{"Signalbox will no longer expect " + s.TaskName + "."}
	} else if s.Scheduler != schedule.Own {
		f.Fields = []field{{Name: "forget", Kind: "checkbox", Label: "Only remove it from Signalbox",
			Help: "Otherwise " + s.Scheduler + " is asked to delete it too."}}
	}
	f.Do = func() (*page, error) {
		var asked shape.Asked
		var q shape.DeleteScheduleQuery
		if err := v.readQuery(&q, "forget"); err != nil {
			return nil, err
		}
		q.Forget = q.Forget || s.ReportedBy != nil
		if err := v.call(http.MethodDelete, apiQuery(v.api("schedules", s.ID), q), nil, &asked); err != nil {
			return nil, err
		}
		if asked.Pending {
			return v.askedScheduler(asked, s.Scheduler), nil
		}
		return done(v.projectURL("schedules"), "Deleted "+s.Name+"."), nil
	}
	return f, nil
}
