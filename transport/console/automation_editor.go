package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/agent/rule"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/trigger"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// The editor has the blanks of all triggers and actions, and its style sheet shows those of the chosen ones. So it needs no script,
// and nothing typed is lost by trying another action. Each trigger has a choice of actions of its own, named action_TRIGGER.

var (
	actionWords = map[string]string{
		rule.Retry: "retry it", rule.Tell: "send a notification", rule.RestartWorker: "restart its worker", rule.GrowPool: "grow a worker’s pool"}

	// blankLabels name the blanks for screen readers and in errors.
	blankLabels = map[string]string{"name": "Name", "trigger": "Trigger", "task": "Task name", "queue": "Queue", "engine": "Engine",
		"exception": "Exception", "message": "Message", "agent": "Agent", "failures": "Number of failures", "within": "Time window",
		"depth": "Depth", "for": "Duration", "hours": "Hours", "times": "Number of retries", "backoff": "Initial delay",
		"recorded_arguments": "Use the recorded arguments if the engine has not kept the original ones", "grow_by": "Processes to add",
		"skip_steps":      "Skip known steps of a Celery chain or chord, which a retry would run alone",
		"unknown_outcome": "Also retry tasks whose outcome is unknown, which may run them twice",
		"ceiling":         "Ceiling", "channels": "Channels", "budget_per_hour": "Budget per hour", "stop_after": "Circuit breaker"}

	blankHints = map[string]string{"name": "smtp-hiccups", "task": "anything", "queue": "anything", "engine": "any", "exception": "any",
		"message": "anything", "agent": "anything", "hours": "any time"}
)

// dryRun is the answer beside the editor. Without one, Instead says why.
type dryRun struct {
	shape.RuleDryRun
	Slug, Instead string
}

type automationEditor struct {
	form       *form
	PreviewURL string
	DryRun     dryRun
	AddChannel string // URL; "" for who may not
	NoDepths   bool   // no queue has a reported one
	QueuesURL  string // where a broker is connected; "" when Celery is not used, or its depths are known
}

// Blank returns a field by its name.
func (e automationEditor) Blank(name string) field {
	return e.form.Fields[slices.IndexFunc(e.form.Fields, func(f field) bool { return f.Name == name })]
}

// definitionOf makes a request of the blanks that go with the chosen trigger and action.
func definitionOf(typed url.Values, chosen func(name string) bool) (body shape.AutomationPatch, err error) {
	trigger := typed.Get("trigger")
	action := cmp.Or(typed.Get("action_"+trigger), rule.Actions(trigger)[0])
	if chosen("trigger") || chosen("action_"+trigger) {
		body.Action = bind.Set(&action)
	}
	for _, f := range rule.Fields() {
		text := strings.TrimSpace(typed.Get(f.Name))
		switch {
		case blankLabels[f.Name] == "" || !f.Applies(trigger, action) || !chosen(f.Name):
		case f.Kind == rule.List:
			body.Set(f.Name, typed[f.Name])
		case f.Kind == rule.Flag:
			body.Set(f.Name, text != "")
		case text == "":
			body.Set(f.Name, nil)
		case f.Kind != rule.Number:
			body.Set(f.Name, text)
		default:
			n, err := strconv.Atoi(text)
			if err != nil {
				return body, fault.Field(f.Name, "must be a whole number")
			}
			body.Set(f.Name, n)
		}
	}
	return body, nil
}

// dryRun replays the last week to what is typed. A definition that is refused is an answer, not an error.
func (v *visit) dryRun(typed url.Values) (dryRun, error) {
	d := dryRun{Slug: v.project.Slug}
	body, err := definitionOf(typed, everyField)
	if err == nil {
		body.Name = bind.Set(new("dry run"))
		err = v.call(http.MethodPost, v.api("rules:dry-run"), body.AsNew(), &d.RuleDryRun)
	}
	if !fault.Is(err, fault.Invalid) && !fault.Is(err, fault.Forbidden) {
		return d, err
	}
	name, broken := fault.FieldOf(err)
	switch d.Instead = sentence(fault.Message(err)); {
	case name == "channels" && len(typed[name]) == 0:
		d.Instead = "Choose a channel to see what the rule would have done."
	case blankLabels[name] != "":
		d.Instead = sentence(blankLabels[name] + ": " + broken)
	}
	return d, nil
}

// dryRunPage is what the editor fetches while one types.
func dryRunPage(v *visit) (*page, error) {
	d, err := v.dryRun(v.Form)
	return &page{View: "automation-dry-run", Data: d, Title: "Dry run", Bare: true}, err
}

// automationForm fills the blanks with values, and the others with their defaults.
func (v *visit) automationForm(values url.Values) (*form, error) {
	var (
		channels []channelRow
		queues   []shape.Queue
		tasks    []string
	)
	for _, err := range []error{v.getIfAllowed(v.api("notifications", "channels"), &channels), v.getIfAllowed(v.api("queues"), &queues),
		v.getIfAllowed(v.api("task-names"), &tasks)} {
		if err != nil {
			return nil, err
		}
	}
	choices := map[string][]option{"task": options(tasks...), "channels": (&notifySetup{Channels: channels}).channelOptions(),
		"hours": options("mon-fri 08:00-18:00", "22:00-06:00")}
	for _, q := range queues {
		choices["queue"] = append(choices["queue"], option{Value: q.Name})
	}
	for _, c := range channels {
		if at := slices.Index(values["channels"], c.Name); at >= 0 {
			values["channels"][at] = c.ID
		}
	}
	f := &form{View: "automation-editor", Assets: []string{"automation.css"}}
	for _, name := range rule.Triggers() {
		choices["trigger"] = append(choices["trigger"], option{Value: name, Label: trigger.Of(name).Event})
		actions := field{Name: "action_" + name, Label: "Action", Kind: "select", Value: values.Get("action_" + name)}
		for _, action := range rule.Actions(name) {
			actions.Options = append(actions.Options, option{Value: action, Label: actionWords[action]})
		}
		actions.Value = cmp.Or(actions.Value, actions.Options[0].Value)
		f.Fields = append(f.Fields, actions)
	}
	for _, spec := range rule.Fields() {
		blank := field{Name: spec.Name, Label: blankLabels[spec.Name], Value: values.Get(spec.Name), Options: choices[spec.Name],
			Placeholder: blankHints[spec.Name], Required: spec.Name == "name",
			Kind: map[rule.Kind]string{rule.Flag: "checkbox", rule.List: "checkboxes"}[spec.Kind]}
		switch {
		case blank.Label == "":
			continue
		case spec.Name == "trigger":
			blank.Kind = "select"
		case spec.Kind == rule.List:
			blank.Value, blank.Values = "", values[spec.Name]
		case blank.Value == "" && spec.Default != nil:
			blank.Value = fmt.Sprint(spec.Default)
		}
		f.Fields = append(f.Fields, blank)
	}
	if v.Method == http.MethodPost {
		values = v.PostForm
	}
	d, err := v.dryRun(values)
	e := automationEditor{form: f, PreviewURL: v.projectURL("automation", "preview"), DryRun: d}
	if v.may(http.MethodPost, v.api("notifications", "channels")) {
		e.AddChannel = v.projectURL("notifications", "channels")
	}
	e.NoDepths = v.may(http.MethodGet, v.api("queues")) && !slices.ContainsFunc(queues, func(q shape.Queue) bool { return q.PendingCount != nil })
	if len(queues) == 0 || slices.ContainsFunc(queues, func(q shape.Queue) bool { return q.Engine == "celery" && q.PendingCount == nil }) {
		e.QueuesURL = v.projectURL("queues")
	}
	f.Data = e
	return f, err
}

func (v *visit) saveAutomation(method, at string, chosen func(name string) bool) (*page, error) {
	typed, err := definitionOf(v.PostForm, chosen)
	if err != nil {
		return nil, err
	}
	var body any = typed
	if method == http.MethodPost {
		body = typed.AsNew()
	}
	var r shape.AutomationRule
	if err := v.call(method, at, body, &r); err != nil {
		return nil, err
	}
	return done(v.projectURL("automation", r.ID), "Saved "+r.Definition.Name+"."), nil
}

// newAutomationForm is filled in from the query: trigger, task, exception and queue.
func newAutomationForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, v.api("rules")); err != nil {
		return nil, err
	}
	q := v.URL.Query()
	f, err := v.automationForm(url.Values{"trigger": {cmp.Or(q.Get("trigger"), rule.TaskFailed)}, "task": q["task"], "exception": q["exception"],
		"queue": q["queue"], "depth": {"1000"}, "ceiling": {"8"}})
	if err != nil {
		return nil, err
	}
	f.Title, f.Verb, f.Cancel, f.CLI = "New automation rule", "Create rule", v.projectURL("automation"), v.automationExample()
	f.Do = func() (*page, error) { return v.saveAutomation(http.MethodPost, v.api("rules"), everyField) }
	return f, nil
}

func editAutomationForm(v *visit, r shape.AutomationRule) (*form, error) {
	d := r.Definition
	values, err := blanksOf(d)
	if err != nil {
		return nil, err
	}
	f, err := v.automationForm(values)
	if err != nil {
		return nil, err
	}
	f.Title, f.Verb, f.Cancel = "Edit "+d.Name, "Save rule", v.projectURL("automation", r.ID)
	f.CLI = v.cli("rules", "update", short(r.ID), "--budget-per-hour", d.BudgetPerHour)
	f.SavesUnedited = true // the rule then acts with the visitor's permissions
	edited := f.trackEdits(v)
	f.Do = func() (*page, error) {
		return v.saveAutomation(http.MethodPatch, v.api("rules", r.ID), edited)
	}
	return f, nil
}

// blanksOf is a definition as the editor would send it.
func blanksOf(d shape.RuleDefinition) (url.Values, error) {
	var members map[string]json.RawMessage
	text, err := json.Marshal(d)
	if err == nil {
		err = json.Unmarshal(text, &members)
	}
	values := url.Values{}
	for name, raw := range members {
		var value string
		if json.Unmarshal(raw, &value) != nil { // a number or a truth value
			value = string(raw)
		}
		values.Set(name, value)
	}
	values["channels"], values["action_"+d.Trigger] = slices.Clone(d.Channels), []string{d.Action}
	return values, err
}
