package api

import (
	"fmt"
	"net/http"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/shape"
)

const groupAutomation = "Automation"

func automationRoutes() []route {
	const base = "/projects/{slug}/rules"
	read := func(method, path string, h handler, d doc) route {
		d.group = groupAutomation
		return route{method: method, path: path, resource: "rules", role: access.Viewer, handle: h, doc: d}
	}
	write := func(method, path string, h handler, d doc) route {
		rt := read(method, path, h, d)
		rt.write, rt.role = true, access.Operator
		return rt
	}
	return []route{
		read("GET", base, (*API).listAutomation, doc{answer: "200 array of AutomationRule: `{id, definition, sentence, state: " +
			"enabled|disabled|stopped, stopped_at, stopped_reason, strikes, acted_last_hour, last_run_at, made_by, made_by_name, warnings, " +
			"created_at, updated_at}`"}),
		write("POST", base, (*API).createAutomation, doc{body: "a definition: [its fields](automation.md#fields)",
			answer: "201 AutomationRule; 403 unless the caller may [do what it does](automation.md#rights); 409 for a taken name"}),
		read("POST", base+":dry-run", (*API).dryRunAutomation, doc{body: "a definition. Needs the right to read what its trigger is about",
			answer: "200 `{sentence, summary, since, fired, beyond_budget, examples: [{at, reason, engine, task_id}], notes}`"}),
		write("POST", base+":import", (*API).importAutomation, doc{body: "`rules`, at most 100 definitions; optional `prune`, `dry_run`",
			answer: "200 `{changes: [{action: create|update|unchanged|delete, name, sentence}]}`; all of them or none"}),
		read("GET", base+"/runs", (*API).listRuleRuns, doc{query: "`rule_id`, `state`, " + pageQuery,
			answer: "200 list of `{id, rule_id, rule_name, action, engine, subject, target, reason, state, outcome, command_id, created_at, " +
				"acted_at, ended_at}`, newest first"}),
		read("GET", base+"/{id}", (*API).getAutomation, doc{answer: "200 AutomationRule"}),
		write("PATCH", base+"/{id}", (*API).patchAutomation, doc{body: "any fields of a definition; null is the default",
			answer: "200 AutomationRule"}),
		write("DELETE", base+"/{id}", (*API).deleteAutomation, doc{answer: "204; its runs stay listed"}),
		write("POST", base+"/{id}/reset", (*API).resetAutomation, doc{answer: "200 AutomationRule; 409 unless its circuit breaker has stopped it"}),
	}
}

// ruleChange reads the fields of a definition that are there.
func (b *body) ruleChange() rule.Change {
	c := rule.Change{}
	var names []string
	for _, f := range rule.Fields() {
		names = append(names, f.Name)
		switch {
		case !b.has(f.Name):
		case b.root.Get(f.Name).IsAbsent():
			c[f.Name] = nil
		case f.Kind == rule.Number:
			c[f.Name] = optional.Value(b.int(f.Name))
		case f.Kind == rule.Flag:
			c[f.Name] = isTrue(b.flag(f.Name))
		case f.Kind == rule.List:
			c[f.Name] = b.texts(f.Name, rule.MaxRules)
		default:
			c[f.Name] = optional.Value(b.text(f.Name))
		}
	}
	b.only(names...)
	return c
}

func (c *call) ruleChange() (rule.Change, error) {
	b, err := c.body()
	if err != nil {
		return nil, err
	}
	defer b.release()
	change := b.ruleChange()
	return change, b.err()
}

func unlessZero(t time.Time) *shape.Time { return maybe(optional.Of(t)) }

func showAutomation(r *rule.Shown) shape.AutomationRule {
	state := "enabled"
	if !r.IsEnabled {
		state = "disabled"
	} else if !r.StoppedAt.IsZero() {
		state = "stopped"
	}
	return shape.AutomationRule{ID: r.ID.String(), Definition: shape.RuleDefinition(r.Definition), Sentence: r.Sentence(), State: state,
		StoppedAt: unlessZero(r.StoppedAt), StoppedReason: optional.Of(r.StoppedWhy), Strikes: r.Strikes, ActedLastHour: r.Acted,
		LastRunAt: unlessZero(r.LastRunAt), MadeBy: r.MadeBy, MadeByName: r.MadeByName, Warnings: texts(r.Warnings),
		CreatedAt: shape.Time(r.CreatedAt), UpdatedAt: shape.Time(r.UpdatedAt)}
}

func showRuleRun(u *rule.Run) shape.RuleRun {
	return shape.RuleRun{ID: u.ID.String(), RuleID: idOrNull(u.RuleID), RuleName: u.RuleName, Action: u.Action, Engine: optional.Of(u.Engine),
		Subject: u.Subject, Target: optional.Of(u.Target), Reason: u.Reason, State: u.State, Outcome: u.Outcome,
		CommandID: idOrNull(u.CommandID), CreatedAt: shape.Time(u.CreatedAt), ActedAt: unlessZero(u.ActedAt), EndedAt: unlessZero(u.EndedAt)}
}

func (a *API) listAutomation(w http.ResponseWriter, c *call) error {
	rules, err := a.Rules.List(c.Context(), c.project.No)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(rules, showAutomation))
}

func (a *API) createAutomation(w http.ResponseWriter, c *call) error {
	change, err := c.ruleChange()
	if err != nil {
		return err
	}
	r, err := a.Rules.Create(c.Context(), c.who, c.project, change)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, showAutomation(&r))
}

func (a *API) getAutomation(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	r, err := a.Rules.Get(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showAutomation(&r))
}

func (a *API) patchAutomation(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	change, err := c.ruleChange()
	if err != nil {
		return err
	}
	r, err := a.Rules.Update(c.Context(), c.who, c.project.No, id, change)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showAutomation(&r))
}

func (a *API) resetAutomation(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	r, err := a.Rules.Reset(c.Context(), c.who, c.project.No, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showAutomation(&r))
}

func (a *API) deleteAutomation(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	if err := a.Rules.Delete(c.Context(), c.who, c.project.No, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *API) dryRunAutomation(w http.ResponseWriter, c *call) error {
	change, err := c.ruleChange()
	if err != nil {
		return err
	}
	d, err := search(c.Context(), a.lane, func() (rule.DryRun, error) { return a.Rules.DryRun(c.Context(), c.who, c.project, change) })
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.RuleDryRun{Sentence: d.Sentence, Summary: d.Summary, Since: shape.Time(d.Since), Fired: d.Fired,
		BeyondBudget: d.BeyondBudget, Notes: texts(d.Notes), Examples: each(d.Examples, func(e *rule.Example) shape.RuleExample {
			return shape.RuleExample{At: shape.Time(e.At), Reason: e.Reason, Engine: optional.Of(e.Engine), TaskID: optional.Of(e.TaskID)}
		})})
}

func (a *API) importAutomation(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("rules", "prune", "dry_run")
	in := rule.Import{Prune: isTrue(b.flag("prune")), DryRun: isTrue(b.flag("dry_run"))}
	list := b.root.Get("rules")
	if list.Kind() != rawjson.Array || list.Len() > rule.MaxRules {
		b.bad("rules", "must be a list of at most %d objects", rule.MaxRules)
		return b.err()
	}
	for i, e := range list.Each() {
		if e.Kind() != rawjson.Object {
			b.bad(fmt.Sprintf("rules[%d]", i), "must be an object")
			break
		}
		item := &body{doc: b.doc, root: e, prefix: fmt.Sprintf("rules[%d].", i)}
		in.Rules = append(in.Rules, item.ruleChange())
		if b.items = append(b.items, item.items...); len(b.items) > 50 {
			break
		}
	}
	if err := b.err(); err != nil {
		return err
	}
	done, err := a.Rules.Import(c.Context(), c.who, c.project, in)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.RulesImported{Changes: each(done, func(i *rule.Imported) shape.RuleChange { return shape.RuleChange(*i) })})
}

func (a *API) listRuleRuns(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := rule.RunFilter{RuleID: q.id("rule_id"), State: q.oneOf("state", rule.States()...)}
	page := a.page(q)
	if err := q.err(); err != nil {
		return err
	}
	return serveList(a, w, c, page, lister[rule.Run, shape.RuleRun]{
		read:  func(p agent.Page) ([]rule.Run, error) { return a.Rules.Runs(c.Context(), c.project.No, f, p) },
		show:  showRuleRun,
		place: func(u *rule.Run) agent.Cursor { return agent.Cursor{At: u.CreatedAt, ID: u.ID} },
		fixed: true,
	})
}
