package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/trigger"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// ruleTriggers has the catch-all first, then those of a project, then those of the whole server.
var ruleTriggers = func() []option {
	var first, ofProject, global []option
	for _, t := range trigger.All() {
		o := option{Value: t.Name, Label: strings.TrimSuffix(sentence(t.Event), ".")}
		switch {
		case t.Name == trigger.NeedsAttention:
			first = append(first, o)
		case t.Global:
			global = append(global, o)
		default:
			ofProject = append(ofProject, o)
		}
	}
	return slices.Concat(first, ofProject, global)
}()

// catchAllName is the name suggested for a needs_attention rule.
const catchAllName = "attention"

type ruleRow struct {
	shape.Rule
	To []shape.Channel
}

func (r ruleRow) Event() string {
	label := labelOf(ruleTriggers, r.Trigger)
	switch {
	case r.CoversServer == nil:
		return label
	case *r.CoversServer:
		return label + ", on the whole server"
	}
	return label + ", in this project and wherever its owners have access"
}

// Silent reports whether the rule has no channel to send to.
func (r ruleRow) Silent() bool {
	return !slices.ContainsFunc(r.To, func(c shape.Channel) bool { return c.IsEnabled })
}

func rulesPage(v *visit, s *notifySetup) (*page, error) {
	return v.notificationsTab(s, "rules", s, v.cli("notifications", "rules", "list"), s.AddRule), nil
}

func (v *visit) ruleForm(s *notifySetup, r *shape.Rule) *form {
	spans := []int{10, 60, 300, 900, 3600, 6 * 3600, 24 * 3600, r.GroupSeconds}
	slices.Sort(spans)
	var every []option
	for _, n := range slices.Compact(spans) {
		every = append(every, option{Value: strconv.Itoa(n), Label: seconds(n)})
	}
	f := &form{Cancel: v.projectURL("notifications", "rules"), Fields: []field{
		{Name: "name", Label: "Name", Value: r.Name, Placeholder: "failures", Required: true},
		{Name: "trigger", Label: "Notify when", Kind: "select", Value: r.Trigger, Options: ruleTriggers},
		{Name: "pattern", Label: "Only for names matching", Value: plain(r.Pattern),
			Help: "The name of the task, agent or schedule, such as mail.*. Leave empty for all."},
		{Name: "channels", Label: "Send to", Kind: "checkboxes", Values: r.Channels, Options: s.channelOptions()},
		{Name: "group_seconds", Label: "Group repeats every", Kind: "select", Value: strconv.Itoa(r.GroupSeconds), Options: every,
			Help: "The first message goes out at once."},
	}}
	if projects := v.excludableProjects(r); len(projects) > 1 || len(r.ExcludedProjects) > 0 {
		f.Fields = append(f.Fields, field{Name: "excluded_projects", Label: "Leave out projects", Kind: "checkboxes",
			Values: r.ExcludedProjects, Options: projects, Help: "Only for a rule that notifies when anything needs attention."})
	}
	return f
}

// excludableProjects includes the archived ones that the rule leaves out, so that saving keeps them.
func (v *visit) excludableProjects(r *shape.Rule) (all []option) {
	for _, p := range v.projects {
		all = append(all, option{Value: p.Slug, Label: p.Name})
	}
	for _, slug := range r.ExcludedProjects {
		if _, listed := v.projectNamed(slug); !listed {
			all = append(all, option{Value: slug, Label: slug})
		}
	}
	return all
}

// saveRule sends the chosen fields of the form.
func (v *visit) saveRule(method, at string, chosen func(name string) bool) (*page, error) {
	group, err := strconv.Atoi(v.value("group_seconds"))
	if err != nil {
		return nil, fault.Field("group_seconds", "must be a whole number")
	}
	if !v.PostForm.Has("channels") {
		return nil, fault.Field("channels", "choose at least one channel")
	}
	var typed shape.NotificationRulePatch
	if chosen("name") {
		typed.Name = new(v.value("name"))
	}
	// Saving a catch-all takes it over, even if nothing was edited.
	if chosen("trigger") || v.value("trigger") == trigger.NeedsAttention {
		typed.Trigger = new(v.value("trigger"))
	}
	if chosen("pattern") {
		typed.Pattern = bind.Set(optional.Of(v.value("pattern")))
	}
	if chosen("channels") {
		typed.Channels = shape.UUIDs(v.PostForm["channels"])
	}
	if chosen("excluded_projects") && (v.PostForm.Has("excluded_projects") || v.value("trigger") == trigger.NeedsAttention) {
		typed.ExcludedProjects = append([]string{}, v.PostForm["excluded_projects"]...)
	}
	if chosen("group_seconds") {
		typed.GroupSeconds = &group
	}
	var body any = typed
	if method == http.MethodPost {
		body = typed.AsNew()
	}
	var saved shape.SavedNotificationRule
	if err := v.call(method, at, body, &saved); err != nil {
		return nil, err
	}
	text := "Saved " + saved.Name + "."
	if saved.ReplacedRule != "" {
		text += " It replaces the rule " + saved.ReplacedRule + "."
	}
	return done(v.projectURL("notifications", "rules"), text), nil
}

// newRuleForm is filled in from the query: trigger, and task or pattern.
func newRuleForm(v *visit, s *notifySetup) (*form, error) {
	if len(s.Channels) == 0 {
		return v.chooseChannelKind("First, where should notifications go? The rule comes next.", withQuery(v.here(), v.URL.Query())), nil
	}
	pattern := cmp.Or(v.value("pattern"), v.value("task"))
	r := shape.Rule{Trigger: cmp.Or(v.value("trigger"), "task_failed"), Pattern: &pattern, GroupSeconds: 300}
	if pattern != "" {
		r.Name = clip(40, pattern) + ": " + words(r.Trigger)
	}
	if pattern == "" && v.value("trigger") == "" && len(s.Rules) == 0 {
		r.Name, r.Trigger = catchAllName, trigger.NeedsAttention
	}
	if len(s.Channels) == 1 {
		r.Channels = []string{s.Channels[0].ID}
	}
	f := v.ruleForm(s, &r)
	f.Title, f.Verb, f.CLI = "Add a rule", "Add rule", s.RuleExample
	f.Do = func() (*page, error) {
		return v.saveRule(http.MethodPost, v.api("notifications", "rules"), everyField)
	}
	return f, nil
}

func (v *visit) ruleToChange() (*notifySetup, *shape.Rule, error) {
	s, err := v.notifySetupToChange()
	if err != nil {
		return nil, nil, err
	}
	for _, r := range s.Rules {
		if r.ID == v.PathValue("id") {
			return s, &r.Rule, nil
		}
	}
	return nil, nil, fault.New(fault.NotFound, "there is no such rule")
}

func editRuleForm(v *visit) (*form, error) {
	s, r, err := v.ruleToChange()
	if err != nil {
		return nil, err
	}
	if len(s.Channels) == 0 {
		return v.chooseChannelKind("This rule needs a channel first. Where should notifications go?", v.here()), nil
	}
	f := v.ruleForm(s, r)
	f.Title, f.Verb, f.CLI = "Edit "+r.Name, "Save rule", v.cli("notifications", "rules", "update", r.Name, "--trigger", r.Trigger)
	f.SavesUnedited = r.Trigger == trigger.NeedsAttention // see saveRule
	edited := f.trackEdits(v)
	f.Do = func() (*page, error) {
		return v.saveRule(http.MethodPatch, v.api("notifications", "rules", r.ID), edited)
	}
	return f, nil
}

func deleteRuleForm(v *visit) (*form, error) {
	_, r, err := v.ruleToChange()
	if err != nil {
		return nil, err
	}
	back := v.projectURL("notifications", "rules")
	return &form{Title: "Delete " + r.Name + "?", Text: []string{"It will send no more notifications. Its past deliveries are kept."},
		Verb: "Delete rule", Danger: true, Cancel: back, CLI: v.cli("notifications", "rules", "delete", r.Name),
		Do: v.sending(http.MethodDelete, v.api("notifications", "rules", r.ID), done(back, "Deleted "+r.Name+"."))}, nil
}

func switchRule(verb, undo string) handler {
	return func(v *visit) (*page, error) {
		var r shape.Rule
		body := shape.NotificationRulePatch{IsEnabled: new(verb == "enable")}
		if err := v.call(http.MethodPatch, v.api("notifications", "rules", v.PathValue("id")), body, &r); err != nil {
			return nil, err
		}
		rules := v.projectURL("notifications", "rules")
		return done(rules, r.Name+" is "+verb+"d.").withUndo(rules + path(r.ID, undo)), nil
	}
}
