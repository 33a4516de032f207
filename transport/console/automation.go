package console

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"signalbox/appliance/agent/rule"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func automationRoutes() []route {
	const base = "/p/{slug}/automation"
	return []route{
		show(base, automationPage),
		show(base+"/preview", dryRunPage),
		withPreview(base+"/new", newAutomationForm),
		show(base+"/{id}", about((*visit).automationRule, automationRulePage)),
		withPreview(base+"/{id}/edit", about((*visit).automationToChange, editAutomationForm)),
		act(base+"/{id}/enable", switchAutomation("enable", "disable")),
		act(base+"/{id}/disable", switchAutomation("disable", "enable")),
		act(base+"/{id}/reset", resetAutomation),
		dialog(base+"/{id}/delete", about((*visit).automationToChange, deleteAutomationForm)),
	}
}

var wholeIDs = regexp.MustCompile(`\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`)

// shortIDs cuts the UUIDs in a text to their beginnings, which the search takes too.
func shortIDs(text string) string {
	return wholeIDs.ReplaceAllStringFunc(text, func(id string) string { return short(id) })
}

// ruleRuns is the list of runs below a page.
type ruleRuns struct {
	Slug    string
	OfOne   bool
	Filters filters
	List    list[shape.RuleRun]
}

func (v *visit) ruleRuns(ruleID string) (runs ruleRuns, err error) {
	states := []option{{Label: "Any"}}
	for _, state := range rule.States() {
		states = append(states, option{Value: state, Label: words(state)})
	}
	runs = ruleRuns{Slug: v.project.Slug, OfOne: ruleID != "",
		Filters: v.filters(field{Name: "state", Label: "State of runs", Kind: "select", Options: states})}
	q := bind.Values(shape.RuleRunsQuery{RuleID: shape.UUID(ruleID), State: v.value("state")})
	runs.List, err = listOf[shape.RuleRun](v, v.api("rules", "runs"), q)
	return runs, err
}

func automationPage(v *visit) (*page, error) {
	var d struct {
		Rules  []shape.AutomationRule
		Runs   ruleRuns
		Starts []action
		Try    string
	}
	err := v.get(v.api("rules"), &d.Rules)
	if err == nil {
		d.Runs, err = v.ruleRuns("")
	}
	if err != nil {
		return nil, err
	}
	d.Try = v.automationExample()
	p := &page{View: "automation", Data: &d, Title: "Automation", Lead: automationLead(d.Rules), Live: true, CLI: v.automationCLI("list")}
	if create := v.projectURL("automation", "new"); v.may(http.MethodPost, v.api("rules")) {
		d.Starts = []action{{Label: "Retry a task that fails", URL: create, Link: true, Tone: "primary"},
			{Label: "Watch a queue", URL: query(create, "trigger", rule.QueueDeep), Link: true},
			{Label: "Watch an agent", URL: query(create, "trigger", rule.AgentAway), Link: true}}
		if len(d.Rules) > 0 {
			p.Actions = []action{{Label: "New rule", URL: create, Icon: "plus", Link: true, Tone: "primary"}}
		}
	}
	return p, nil
}

// automationCLI is the command of a page, or that of its runs while they are filtered.
func (v *visit) automationCLI(verb string, id ...any) string {
	if state := v.value("state"); state != "" {
		return v.cli(slices.Concat([]any{"rules", "runs"}, id, []any{"--state", state})...)
	}
	return v.cli(append([]any{"rules", verb}, id...)...)
}

func automationLead(rules []shape.AutomationRule) string {
	states, acted := map[string]int{}, 0
	for _, r := range rules {
		states[r.State]++
		acted += r.ActedLastHour
	}
	switch {
	case len(rules) == 0:
		return ""
	case states["stopped"] > 0:
		return count(states["stopped"], "rule was stopped by its circuit breaker", "rules were stopped by their circuit breakers") + "."
	case acted == 0:
		return count(states["enabled"], "rule is", "rules are") + " enabled. None has acted in the last hour."
	}
	return count(states["enabled"], "rule is", "rules are") + " enabled, with " + count(acted, "action") + " in the last hour."
}

func (v *visit) automationExample() string {
	return v.cli("rules", "create", "smtp", "--trigger", rule.TaskFailed, "--exception", "SMTPError", "--action", rule.Retry, "--dry-run")
}

// automationRule finds the rule of the path by its id, its name or the beginning of its id.
func (v *visit) automationRule() (r shape.AutomationRule, err error) {
	var rules []shape.AutomationRule
	if err := v.get(v.api("rules"), &rules); err != nil {
		return r, err
	}
	id, found := v.PathValue("id"), 0
	for _, one := range rules {
		if one.ID == id || one.Definition.Name == id {
			return one, nil
		}
		if len(id) >= 4 && strings.HasPrefix(one.ID, id) {
			r, found = one, found+1
		}
	}
	if found != 1 {
		return r, fault.New(fault.NotFound, "there is no such automation rule")
	}
	return r, nil
}

func automationRulePage(v *visit, r shape.AutomationRule) (*page, error) {
	at := v.projectURL("automation", r.ID)
	if r.ID != v.PathValue("id") {
		return goTo(withQuery(at, v.URL.Query())), nil
	}
	runs, err := v.ruleRuns(r.ID)
	p := &page{View: "automation-rule", Title: r.Definition.Name, State: r.State, Lead: r.Sentence, Live: true,
		Crumbs: []link{{Label: "Automation", URL: v.projectURL("automation")}}, CLI: v.automationCLI("show", short(r.ID)),
		Data: struct {
			shape.AutomationRule
			Runs ruleRuns
		}{r, runs}}
	if !v.may(http.MethodPatch, v.api("rules", r.ID)) {
		return p, err
	}
	if r.StoppedAt != nil {
		p.Actions = []action{{Label: "Reset", URL: at + "/reset", Icon: "rotate-cw", Post: true, Tone: "primary"}}
	}
	toggle := action{Label: "Disable", URL: at + "/disable", Icon: "pause", Post: true}
	if !r.Definition.IsEnabled {
		toggle = action{Label: "Enable", URL: at + "/enable", Icon: "play", Post: true}
	}
	p.Actions = append(p.Actions, action{Label: "Edit", URL: at + "/edit", Icon: "pencil", Link: true}, toggle,
		action{Label: "Delete…", URL: at + "/delete", Icon: "trash-2", Tone: "danger"})
	return p, err
}

func switchAutomation(verb, undo string) handler {
	return func(v *visit) (*page, error) {
		var r shape.AutomationRule
		if err := v.call(http.MethodPatch, v.api("rules", v.PathValue("id")), shape.EnableAutomation(verb == "enable"), &r); err != nil {
			return nil, err
		}
		at := v.projectURL("automation", r.ID)
		return done(at, r.Definition.Name+" is "+verb+"d.").withUndo(at + path(undo)), nil
	}
}

func resetAutomation(v *visit) (*page, error) {
	var r shape.AutomationRule
	if err := v.call(http.MethodPost, v.api("rules", v.PathValue("id"), "reset"), nil, &r); err != nil {
		return nil, err
	}
	return done(v.projectURL("automation", r.ID), r.Definition.Name+" is reset, and acts with your permissions from now on."), nil
}

func (v *visit) automationToChange() (r shape.AutomationRule, err error) {
	if err := v.need(http.MethodPost, v.api("rules")); err != nil {
		return r, err
	}
	return v.automationRule()
}

func deleteAutomationForm(v *visit, r shape.AutomationRule) (*form, error) {
	name := r.Definition.Name
	return &form{Title: "Delete " + name + "?", Text: []string{"Its pending actions are skipped. Its past runs stay listed."},
		Verb: "Delete rule", Danger: true, Cancel: v.projectURL("automation", r.ID), CLI: v.cli("rules", "delete", short(r.ID)),
		Do: v.sending(http.MethodDelete, v.api("rules", r.ID), done(v.projectURL("automation"), "Deleted "+name+"."))}, nil
}
