package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

func scheduleRoutes() []route {
	const base = "/p/{slug}/schedules"
	return []route{
		show(base, schedulesPage),
		show("/p/{slug}/fires", runsPage),
		show(base+"/preview", nextRunsPage),
		withPreview(base+"/new", newScheduleForm),
		showOne(base+"/{id}", inProject("schedule"), schedulePage),
		withPreview(base+"/{id}/edit", about((*visit).scheduleToChange, editScheduleForm)),
		act(base+"/{id}/enable", switchSchedule("enable", "disable")),
		act(base+"/{id}/disable", switchSchedule("disable", "enable")),
		dialog(base+"/{id}/run", about((*visit).scheduleToChange, runScheduleForm)),
		dialog(base+"/{id}/delete", about((*visit).scheduleToChange, deleteScheduleForm)),
	}
}

// scheduleRow is a schedule with its latest runs, newest first.
type scheduleRow struct {
	shape.Schedule
	Runs []scheduleRun
	zone scheduleZone
}

func (s scheduleRow) Ours() bool { return s.Scheduler == schedule.Own }

func (s scheduleRow) OnlyExpects() bool { return s.Scheduler == schedule.External }

func (s scheduleRow) State() string {
	switch {
	case !s.IsEnabled:
		return "disabled"
	case s.OverdueSince != nil:
		return "overdue"
	case s.ConsecutiveFailures > 0, s.lastTaskFailed():
		return "failing"
	case len(s.Runs) > 0 && s.Runs[0].Status == "buffered":
		return "waiting"
	case s.Ours() && s.NextRunAt == nil:
		return "finished"
	}
	return "enabled"
}

// lastTaskFailed reports whether the newest of its tasks that has ended is a failure or lost.
func (s scheduleRow) lastTaskFailed() bool {
	i := slices.IndexFunc(s.Runs, func(r scheduleRun) bool { return r.TaskLost || r.TaskState != nil && task.Terminal(*r.TaskState) })
	return i >= 0 && (s.Runs[i].TaskLost || *s.Runs[i].TaskState == task.Failure)
}

// Timing is the expression, with a word for its kind where it needs one.
func (s scheduleRow) Timing() string {
	switch {
	case s.Kind == "clocked":
		return "once at " + s.Expression
	case s.Kind != "interval" || strings.HasPrefix(strings.ToLower(s.Expression), "every"):
		return s.Expression
	case strings.Trim(s.Expression, "0123456789.") == "":
		return "every " + strings.TrimSuffix(s.Expression, ".0") + "s"
	}
	return "every " + s.Expression
}

// Local is a time in the schedule's own zone.
func (s scheduleRow) Local(t *shape.Time) string { return s.zone.text(t.Std()) }

// Tally says in words what the strip of runs shows in colours.
func (s scheduleRow) Tally() string {
	var parts []string
	counts := map[string]int{}
	for _, r := range s.Runs {
		if counts[r.State().Word]++; counts[r.State().Word] == 1 {
			parts = append(parts, r.State().Word)
		}
	}
	for i, word := range parts {
		parts[i] = number(counts[word]) + " " + word
	}
	return "Recent runs: " + strings.Join(parts, ", ")
}

// scheduleZone writes times as a schedule's own clock shows them.
type scheduleZone struct{ now time.Time }

func (v *visit) scheduleZone(name string) scheduleZone {
	zone, err := input.Zone(name)
	if err != nil { // other schedulers report any text
		zone = time.UTC
	}
	return scheduleZone{v.c.Clock.Now().In(zone)}
}

func (z scheduleZone) text(t time.Time) string {
	t = t.In(z.now.Location())
	day, clock := "Mon 2 Jan", "15:04"
	if t.Year() != z.now.Year() {
		day += " 2006"
	}
	if t.Second() != 0 {
		clock += ":05"
	}
	return t.Format(day + ", " + clock + " MST")
}

func (v *visit) scheduleTabs() []link {
	all, runs := v.projectURL("schedules"), v.projectURL("fires")
	return []link{{Label: "Schedules", URL: all, Current: v.here() == all}, {Label: "Runs", URL: runs, Current: v.here() == runs}}
}

func schedulesPage(v *visit) (*page, error) {
	f := v.filters(
		field{Name: "enabled", Label: "State", Kind: "select",
			Options: []option{{Label: "Any"}, {Value: "true", Label: "Enabled"}, {Value: "false", Label: "Disabled"}}},
		field{Name: "engine", Label: "Engine"}, field{Name: "scheduler", Label: "Scheduler"}, field{Name: "source", Label: "Source"})
	l, err := listOf[scheduleRow](v, v.api("schedules"), f.Query)
	if err != nil {
		return nil, err
	}
	var runs []scheduleRun
	if err := v.get(v.api("schedules", "runs"), &runs); err != nil {
		return nil, err
	}
	runsOf := map[string][]scheduleRun{}
	for _, r := range runs {
		runsOf[r.ScheduleID] = append(runsOf[r.ScheduleID], r)
	}
	for i, s := range l.Items {
		l.Items[i].Runs, l.Items[i].zone = runsOf[s.ID], v.scheduleZone(s.Timezone)
	}
	p := &page{View: "schedules", Title: "Schedules", Lead: schedulesLead(l), Tabs: v.scheduleTabs(), Live: true,
		CLI: v.cliWith("schedules list", "state", map[string]string{"true": "enabled", "false": "disabled"}[v.value("enabled")],
			"engine", v.value("engine"), "scheduler", v.value("scheduler"), "source", v.value("source"))}
	noAgent, err := v.withoutAgent(schedulesNeedAgent)
	if err != nil {
		return nil, err
	}
	if noAgent == nil && v.may(http.MethodPost, v.api("schedules")) {
		p.Actions = []action{{Label: "New schedule", URL: v.projectURL("schedules", "new"), Icon: "plus", Link: true, Tone: "primary"}}
	}
	p.Data = struct {
		Slug, Example string
		Filters       filters
		List          list[scheduleRow]
		Create        []action
		NeedsAgent    *agentOffer
	}{v.project.Slug, v.scheduleExample(), f, l, p.Actions, noAgent}
	return p, nil
}

func (v *visit) scheduleExample() string {
	return v.cli("schedules", "create", "nightly", "--engine", "celery", "--task", "reports.nightly", "--cron", "30 1 * * *")
}

func schedulesLead(l list[scheduleRow]) string {
	var next *scheduleRow
	var failing, waiting, overdue int
	for i, s := range l.Items {
		if s.State() == "failing" || !s.IsEnabled && s.ConsecutiveFailures > 0 && s.DisabledReason != nil {
			failing++
		} else if s.State() == "waiting" {
			waiting++
		} else if s.State() == "overdue" {
			overdue++
		}
		if s.IsEnabled && s.NextRunAt != nil && (next == nil || s.NextRunAt.Std().Before(next.NextRunAt.Std())) {
			next = &l.Items[i]
		}
	}
	var lead string
	if overdue > 0 {
		lead += count(overdue, "schedule is", "schedules are") + " overdue. "
	}
	if failing > 0 {
		lead += count(failing, "schedule is", "schedules are") + " failing. "
	}
	if waiting > 0 {
		lead += count(waiting, "schedule is", "schedules are") + " waiting for an agent. "
	}
	if next != nil {
		lead += clip(60, next.Name) + " runs next, on " + next.Local(next.NextRunAt) + "."
	}
	lead = cmp.Or(strings.TrimSpace(lead), "No upcoming run is known.")
	if l.First != "" || l.Next != "" {
		return "On this page: " + lead
	}
	return lead
}
