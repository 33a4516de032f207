package api

import (
	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func automationRoutes() []route {
	return section{title: "Automation", resource: "rules", readers: access.Viewer, writers: access.Operator}.of(
		route{at: "GET /projects/{slug}/rules", id: "listAutomationRules", op: noInput[[]shape.AutomationRule]((*API).listAutomation),
			about: "List automation rules."},
		route{at: "POST /projects/{slug}/rules", id: "createAutomationRule", status: 201,
			op: withBody[deferred[shape.NewAutomationRule], shape.AutomationRule]((*API).createAutomation),
			about: "Create an automation rule. Its trigger and action decide [which fields apply](reference/automation.md#fields). 403 unless the " +
				"caller may perform the action; 409 if the name is taken."},
		route{at: "POST /projects/{slug}/rules:dry-run", id: "dryRunAutomationRule", readOnly: true,
			op:    withBody[deferred[shape.NewAutomationRule], shape.RuleDryRun]((*API).dryRunAutomation),
			about: "Show what a rule would have done in the last week. Needs permission to read what its trigger watches."},
		route{at: "POST /projects/{slug}/rules:import", id: "importAutomationRules",
			op:    withBody[deferred[shape.AutomationImport], shape.RulesImported]((*API).importAutomation),
			about: "Import automation rules. They are matched by name; all or nothing."},
		route{at: "GET /projects/{slug}/rules/runs", id: "listAutomationRuns",
			op:    withQuery[shape.RuleRunsQuery, paged[shape.RuleRun]]((*API).listRuleRuns),
			about: "List the runs of automation rules, newest first."},
		route{at: "GET /projects/{slug}/rules/{id:uuid}", id: "getAutomationRule",
			op: noInput[shape.AutomationRule]((*API).getAutomation), about: "Get an automation rule."},
		route{at: "PATCH /projects/{slug}/rules/{id:uuid}", id: "updateAutomationRule",
			op:    withBody[deferred[shape.AutomationPatch], shape.AutomationRule]((*API).patchAutomation),
			about: "Update an automation rule. Null resets a field to its default; 422 if it has none."},
		route{at: "DELETE /projects/{slug}/rules/{id:uuid}", id: "deleteAutomationRule", op: noInput[none]((*API).deleteAutomation),
			about: "Delete an automation rule. Its runs stay listed."},
		route{at: "POST /projects/{slug}/rules/{id:uuid}/reset", id: "resetAutomationRule",
			op:    noInput[shape.AutomationRule]((*API).resetAutomation),
			about: "Reset a rule's circuit breaker. 409 unless it has stopped the rule."},
	)
}

// ruleChange decodes a rule. A new one is decoded as a patch too, since the service reports which fields it lacks.
func (c *call) ruleChange() (rule.Change, error) {
	var in shape.AutomationPatch
	checks := c.decode(inBody, &in)
	return in.Given(), checks.err()
}

func showAutomation(r *rule.Shown) shape.AutomationRule {
	state := "enabled"
	if !r.IsEnabled {
		state = "disabled"
	} else if !r.StoppedAt.IsZero() {
		state = "stopped"
	}
	return shape.AutomationRule{ID: r.ID.String(), Definition: shape.RuleDefinition(r.Definition), Sentence: r.Sentence(), State: state,
		StoppedAt: instant(r.StoppedAt), StoppedReason: optional.Of(r.StoppedWhy), Strikes: r.Strikes, ActedLastHour: r.Acted,
		LastRunAt: instant(r.LastRunAt), MadeBy: r.MadeBy, MadeByName: r.MadeByName, Warnings: texts(r.Warnings),
		CreatedAt: shape.Time(r.CreatedAt), UpdatedAt: shape.Time(r.UpdatedAt)}
}

func showRuleRun(u *rule.Run) shape.RuleRun {
	return shape.RuleRun{ID: u.ID.String(), RuleID: idOrNull(u.RuleID), RuleName: u.RuleName, Action: u.Action, Engine: optional.Of(u.Engine),
		Subject: u.Subject, Target: optional.Of(u.Target), Reason: u.Reason, State: u.State, Outcome: u.Outcome,
		CommandID: idOrNull(u.CommandID), CreatedAt: shape.Time(u.CreatedAt), ActedAt: instant(u.ActedAt), EndedAt: instant(u.EndedAt)}
}

func (a *API) listAutomation(c *call) ([]shape.AutomationRule, error) {
	rules, err := a.Rules.List(c.Context(), c.project.No)
	return each(rules, showAutomation), err
}

func (a *API) createAutomation(c *call, _ deferred[shape.NewAutomationRule]) (shape.AutomationRule, error) {
	change, err := c.ruleChange()
	if err != nil {
		return shape.AutomationRule{}, err
	}
	r, err := a.Rules.Create(c.Context(), c.who, c.project, change)
	return showAutomation(&r), err
}

func (a *API) getAutomation(c *call) (shape.AutomationRule, error) {
	r, err := a.Rules.Get(c.Context(), c.project.No, c.id("id"))
	return showAutomation(&r), err
}

func (a *API) patchAutomation(c *call, _ deferred[shape.AutomationPatch]) (shape.AutomationRule, error) {
	change, err := c.ruleChange()
	if err != nil {
		return shape.AutomationRule{}, err
	}
	r, err := a.Rules.Update(c.Context(), c.who, c.project.No, c.id("id"), change)
	return showAutomation(&r), err
}

func (a *API) resetAutomation(c *call) (shape.AutomationRule, error) {
	r, err := a.Rules.Reset(c.Context(), c.who, c.project.No, c.id("id"))
	return showAutomation(&r), err
}

func (a *API) deleteAutomation(c *call) (none, error) {
	return none{}, a.Rules.Delete(c.Context(), c.who, c.project.No, c.id("id"))
}

func (a *API) dryRunAutomation(c *call, _ deferred[shape.NewAutomationRule]) (shape.RuleDryRun, error) {
	change, err := c.ruleChange()
	if err != nil {
		return shape.RuleDryRun{}, err
	}
	d, err := search(c.Context(), a.lane, func() (rule.DryRun, error) { return a.Rules.DryRun(c.Context(), c.who, c.project, change) })
	return shape.RuleDryRun{Sentence: d.Sentence, Summary: d.Summary, Since: shape.Time(d.Since), Fired: d.Fired,
		BeyondBudget: d.BeyondBudget, Notes: texts(d.Notes), Examples: each(d.Examples, func(e *rule.Example) shape.RuleExample {
			return shape.RuleExample{At: shape.Time(e.At), Reason: e.Reason, Engine: optional.Of(e.Engine), TaskID: optional.Of(e.TaskID)}
		})}, err
}

func (a *API) importAutomation(c *call, _ deferred[shape.AutomationImport]) (out shape.RulesImported, err error) {
	var in shape.RawAutomationImport
	checks := c.decode(inBody, &in)
	set := rule.Import{Prune: in.Prune, DryRun: in.DryRun}
	checks.withParsed(in.Rules, func(list rawjson.Value) {
		for name, item := range checks.entries("rules", list, rule.MaxRules) {
			if !checks.requireObject(name, item) {
				break
			}
			var entry shape.AutomationPatch
			checks.addNested(name, bind.Body(item, &entry, false))
			set.Rules = append(set.Rules, entry.Given())
		}
	})
	if err := checks.err(); err != nil {
		return out, err
	}
	done, err := a.Rules.Import(c.Context(), c.who, c.project, set)
	return shape.RulesImported{Changes: each(done, func(i *rule.Imported) shape.RuleChange { return shape.RuleChange(*i) })}, err
}

func (a *API) listRuleRuns(c *call, q shape.RuleRunsQuery) (paged[shape.RuleRun], error) {
	f := rule.RunFilter{RuleID: q.RuleID.ID(), State: q.State}
	return lister[rule.Run, shape.RuleRun]{
		read:  func(p agent.Page) ([]rule.Run, error) { return a.Rules.Runs(c.Context(), c.project.No, f, p) },
		show:  showRuleRun,
		place: func(u *rule.Run) agent.Cursor { return agent.Cursor{At: u.CreatedAt, ID: u.ID} },
		fixed: true,
	}.serve(a, c, q)
}
