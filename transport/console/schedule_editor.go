package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/printable"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

var (
	timingFields = []string{"kind", "expression", "timezone", "day_rule"}
	timingLabels = map[string]string{"kind": "Repeat", "expression": "Timing", "timezone": "Time zone"}
	kindOptions  = []option{{Value: "cron", Label: "By cron expression"}, {Value: "interval", Label: "At a fixed interval"},
		{Value: "clocked", Label: "Only once"}}
	catchUpOptions = []option{{Value: "fire_one_missed", Label: "Run once to catch up"},
		{Value: "fire_all_missed", Label: "Run every missed slot"}, {Value: "skip", Label: "Skip missed slots"}}
)

const argsExample, kwargsExample = `[1, "a"]`, `{"full": true}`

// nextRuns is a preview of a timing. Without runs, Instead says why.
type nextRuns struct {
	Runs    []nextRun
	Notes   []string
	Instead string
	Invalid bool

	atExpression string // why it is invalid, as shown beside that field
}

type nextRun struct {
	Local string
	At    shape.Time
}

// nextRuns asks the scheduler's own rules. A timing that they refuse is an answer, not an error.
func (v *visit) nextRuns(timing shape.SchedulePreviewQuery) (nextRuns, error) {
	var p shape.SchedulePreview
	switch err := v.get(apiQuery(v.api("schedules:preview"), timing), &p); {
	case fault.Is(err, fault.Invalid):
		field, rule := fault.FieldOf(err)
		text := fault.Message(err)
		if fault.HasReason(err, schedule.ReasonMalformed) {
			rule = "The timing " + rule
			text = rule
		} else if label, ok := timingLabels[field]; ok {
			text = label + ": " + rule
		}
		if field != "expression" {
			rule = text
		}
		return nextRuns{Instead: sentence(text), Invalid: true, atExpression: rule}, nil
	case fault.Is(err, fault.Conflict):
		return nextRuns{Instead: sentence(fault.Message(err))}, nil
	case err != nil:
		return nextRuns{}, err
	}
	out, zone := nextRuns{Instead: "No more runs."}, v.scheduleZone(p.Timezone)
	for _, at := range p.Runs {
		out.Runs = append(out.Runs, nextRun{zone.text(at.Std()), at})
	}
	for _, note := range p.MarkedNotes {
		out.Notes = append(out.Notes, note.Brief())
	}
	return out, nil
}

// typedRuns previews the timing that the editor has sent, for the schedule with this id or a new one.
func (v *visit) typedRuns(id string) (nextRuns, error) {
	if v.value("expression") == "" && (id == "" || v.Form.Has("expression")) {
		return nextRuns{Instead: "Enter a timing to see its next five runs."}, nil
	}
	typed := func(name string) *string { return optional.Of(strings.ReplaceAll(v.value(name), "\t", " ")) }
	timing := shape.SchedulePreviewQuery{ScheduleID: shape.UUID(id), Kind: typed("kind"), Expression: typed("expression"),
		Timezone: typed("timezone"), DayRule: typed("day_rule")}
	runs, err := v.nextRuns(timing)
	if _, notNumber := strconv.Atoi(v.value("expression")); !runs.Invalid || notNumber == nil { // a number may begin any timing
		return runs, err
	}
	// The field's help shows all kinds of timing, so people type one and overlook the choice above it.
	for _, kind := range kindOptions {
		timing.Kind = &kind.Value
		if other, err := v.nextRuns(timing); err != nil || len(other.Runs) > 0 {
			runs.atExpression = "For this timing, set Repeat to “" + kind.Label + "”"
			runs.Instead = runs.atExpression + "."
			return runs, err
		}
	}
	return runs, nil
}

// nextRunsPage is what the editor fetches while one types.
func nextRunsPage(v *visit) (*page, error) {
	runs, err := v.typedRuns(v.value("schedule_id"))
	return &page{View: "schedule-preview", Data: runs, Title: "Next runs", Bare: true}, err
}

// withPreview is a dialog with a second button, which shows the form again without saving it.
func withPreview(path string, build func(*visit) (*form, error)) route {
	rt := dialog(path, build)
	save := rt.post
	rt.post = func(v *visit) (*page, error) {
		if !v.PostForm.Has("preview") {
			return save(v)
		}
		f, err := v.prepare(build)
		if err != nil {
			return nil, err
		}
		f.refill(v)
		return f.page(), nil
	}
	return rt
}

type scheduleEditor struct {
	PreviewURL string
	Next       nextRuns
	UserZone   bool // the form is new and empty, so a script fills in the visitor's time zone
}

func (scheduleEditor) IsTiming(name string) bool { return slices.Contains(timingFields, name) }

func (v *visit) scheduleForm(s *shape.Schedule, engines []string) (*form, error) {
	var tasks []string
	if err := v.getIfAllowed(v.api("task-names"), &tasks); err != nil {
		return nil, err
	}
	next, err := v.typedRuns(s.ID)
	kind := field{Name: "kind", Label: "Repeat", Kind: "select", Value: s.Kind, Options: kindOptions, Setting: "timing"}
	return &form{View: "schedule-editor", Data: scheduleEditor{query(v.projectURL("schedules", "preview"), "schedule_id", s.ID), next,
		s.ID == "" && v.Method == http.MethodGet},
		Fields: []field{
			{Name: "name", Label: "Name", Value: s.Name, Placeholder: "nightly", Required: true},
			{Name: "task_name", Label: "Task", Value: s.TaskName, Placeholder: "reports.nightly", Options: options(tasks...), Required: true},
			{Name: "engine", Label: "Engine", Value: s.Engine, Placeholder: "celery", Options: options(engines...), Required: true},
			{Name: "queue", Label: "Queue", Value: plain(s.Queue), Placeholder: "The task’s default"},
			{Name: "args", Label: "Arguments", Kind: "textarea", Value: editableJSON(s.Args), Placeholder: argsExample},
			{Name: "kwargs", Label: "Keyword arguments", Kind: "textarea", Value: editableJSON(s.Kwargs), Placeholder: kwargsExample},
			kind,
			{Name: "expression", Label: "Timing", Value: s.Expression, Required: true, Setting: "timing",
				Help: "Cron: 30 1 * * * (minute, hour, day, month, weekday) or @daily. Interval: 15m. Once: 2030-06-01 08:00."},
			{Name: "timezone", Label: "Time zone", Value: s.Timezone, Required: true, Help: "Such as UTC, Europe/Berlin or America/New_York."},
			{Name: "catch_up", Label: "After downtime", Kind: "select", Value: s.CatchUp, Options: catchUpOptions, Advanced: true},
			{Name: "day_rule", Label: "If both day and weekday are set", Kind: "select", Value: s.DayRule, Advanced: true,
				Options: []option{{Value: "either", Label: "Either may match, as in crontab"}, {Value: "both", Label: "Both must match, as in Celery"}}},
		}}, err
}

// editableJSON escapes the characters that a page would replace, so that they come back unchanged.
func editableJSON(raw json.RawMessage) string {
	text, err := indentJSON(raw)
	if text = strings.TrimSpace(text); err != nil || text == "null" || text == "[]" || text == "{}" {
		return ""
	}
	return escapeUnprintable(text)
}

func escapeUnprintable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if printable.Rune(r) == r {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// typedSchedule reads the chosen fields of the form.
func (v *visit) typedSchedule(chosen func(name string) bool) (p shape.SchedulePatch, err error) {
	text := func(name string) *string {
		return ifEdited(v.PostForm.Has(name) && chosen(name), v.value(name))
	}
	arguments := func(name, empty, example string) json.RawMessage {
		value := text(name)
		switch {
		case value == nil:
			return nil
		case *value == "" || *value == "null":
			value = &empty
		case err == nil && !json.Valid([]byte(*value)):
			err = fault.Field(name, "must be JSON, such as %s", example)
		}
		return json.RawMessage(*value)
	}
	p.Name, p.TaskName, p.Engine, p.Kind, p.Expression = text("name"), text("task_name"), text("engine"), text("kind"), text("expression")
	p.Timezone, p.CatchUp, p.DayRule = text("timezone"), text("catch_up"), text("day_rule")
	p.Args, p.Kwargs = arguments("args", "[]", argsExample), arguments("kwargs", "{}", kwargsExample)
	if queue := text("queue"); queue != nil {
		p.Queue = bind.Set(optional.Of(*queue))
	}
	return p, err
}

// saveSchedule sends the chosen fields of the form.
func (v *visit) saveSchedule(method, at string, f *form, chosen func(name string) bool) (*page, error) {
	typed, err := v.typedSchedule(chosen)
	if err != nil {
		return nil, err
	}
	var body any = typed
	if method == http.MethodPost {
		body = typed.AsNew("")
	}
	var s shape.WrittenSchedule
	if err := v.call(method, at, body, &s); err != nil {
		field, _ := fault.FieldOf(err)
		if next := f.Data.(scheduleEditor).Next; next.Invalid && field == "expression" {
			return nil, fault.Field("expression", "%s", next.atExpression)
		}
		return nil, err
	}
	return done(v.projectURL("schedules", s.ID), withWarnings("Saved "+s.Name+".", s.Warnings)), nil
}

func withWarnings(text string, warnings []string) string {
	for _, w := range warnings {
		text += " " + sentence(w)
	}
	return text
}

func newScheduleForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, v.api("schedules")); err != nil {
		return nil, err
	}
	var agents []shape.Agent
	if err := v.getIfAllowed(v.api("agents"), &agents); err != nil {
		return nil, err
	}
	var engines []string
	for _, a := range agents {
		engines = append(engines, a.EngineAdapters...)
	}
	slices.Sort(engines)
	s := shape.Schedule{Kind: "cron", Timezone: "UTC"}
	if engines = slices.Compact(engines); len(engines) == 1 {
		s.Engine = engines[0]
	}
	f, err := v.scheduleForm(&s, engines)
	if err != nil {
		return nil, err
	}
	f.Title, f.Verb, f.Cancel, f.CLI = "New schedule", "Create schedule", v.projectURL("schedules"), v.scheduleExample()
	f.Do = func() (*page, error) {
		return v.saveSchedule(http.MethodPost, v.api("schedules"), f, func(name string) bool { return v.value(name) != "" })
	}
	return f, nil
}

func editScheduleForm(v *visit, s shape.Schedule) (*form, error) {
	f, err := v.scheduleForm(&s, nil)
	if err != nil {
		return nil, err
	}
	f.Title, f.Verb, f.Cancel = "Edit "+s.Name, "Save schedule", v.projectURL("schedules", s.ID)
	f.CLI = v.cli("schedules", "update", short(s.ID), "--timezone", s.Timezone)
	if s.Scheduler == schedule.External {
		f.Text = []string{"Signalbox only expects this task, whatever its queue and arguments."}
	} else if s.Scheduler != schedule.Own {
		f.Text = []string{s.Scheduler + " runs this schedule. Editing it here changes only Signalbox’s record of it."}
	} else if s.Source != "dashboard" {
		f.Text = []string{"This schedule comes from “" + s.Source + "”. The next import from there may overwrite your changes."}
	}
	edited := f.trackEdits(v)
	f.Do = func() (*page, error) { return v.saveSchedule(http.MethodPatch, v.api("schedules", s.ID), f, edited) }
	return f, nil
}
