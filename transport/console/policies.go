package console

import (
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func policyRoutes() []route {
	return []route{
		show("/policies", policiesPage),
		archiveDialog("/policies/new", policyEditor),
		show("/policies/{id}", policyPage),
		archiveDialog("/policies/{id}/edit", policyEditor),
		archiveDialog("/policies/{id}/enable", enablePolicyForm),
		archiveDialog("/policies/{id}/{decision}", aboutStored("/archive/policies", policyDecisionForm)),
		act("/policies/{id}/dry-run", changePolicy("dry-run", "The daemons were rescanned, and the plan is up to date.")),
		act("/policies/{id}/routes", policyRoutesAction),
		act("/policies/{id}/disable", changePolicy("disable", "The policy queues no more jobs, and evicts and purges nothing. Running copies finish.")),
		act("/policies/{id}/retry", changePolicy("retry", "Retrying the failed steps.")),
	}
}

func (v *visit) policyPath(rest ...any) string {
	return path("archive", "policies", v.PathValue("id")) + path(rest...)
}

type policyRow struct{ shape.ArchivePolicy }

// Status is the state in the words of the page.
func (p policyRow) Status() string {
	switch {
	case !p.Enabled:
		return "disabled"
	case p.Paused:
		return "paused"
	case p.Unmet > 0:
		return shape.VerdictLabel("unmet")
	}
	return "enabled"
}

func policiesPage(v *visit) (*page, error) {
	var rows []policyRow
	if err := v.get("/archive/policies", &rows); err != nil {
		return nil, err
	}
	p := &page{View: "policies", Data: pageOfAll(v, rows), Title: "Policies", Live: true, CLI: cli("policies", "list"),
		Actions: v.ifOperates(action{Label: "New policy…", Icon: "plus", URL: v.url("policies", "new"), Tone: "primary"})}
	enabled, unmet := 0, 0
	for _, r := range rows {
		if unmet += min(r.Unmet, 1); r.Enabled {
			enabled++
		}
	}
	if len(rows) > 0 {
		p.Lead = number(enabled) + " of " + count(len(rows), "policy", "policies") + " enabled."
	}
	if unmet > 0 {
		p.Lead += " " + count(unmet, "is", "are") + " blocked."
	}
	return p, nil
}

// policyWork says in sentences what a plan would start.
func policyWork(plan shape.PolicyPlan) (lines []string) {
	for _, w := range plan.Work {
		what := count(w.Items, "piece") + " of content, " + size(w.Bytes) + ","
		lines = append(lines, map[string]string{"transfer": "Copy " + what + " to ",
			"adopt": "Verify " + what + " on ", "evict": "Evict " + what + " on "}[w.Operation]+w.Daemon+".")
	}
	if len(lines) == 0 {
		return []string{"There is nothing to start now."}
	}
	return lines
}

func policyPage(v *visit) (*page, error) {
	var plan shape.PolicyPlan
	q := shape.PolicyPlanQuery{Verdict: shape.VerdictValues(v.value("verdict"))[0], Cursor: shape.IndexCursor(v.value("cursor")), Limit: pageRows}
	if err := v.get(apiQuery(v.policyPath("plan"), q), &plan); err != nil {
		return nil, err
	}
	p := policyRow{plan.Policy}
	here := v.url("policies", p.ID)
	if p.ID != v.PathValue("id") {
		return goTo(withQuery(here, v.URL.Query())), nil
	}
	actions := []action{{Label: "Enable…", Icon: "play", URL: here + "/enable", Tone: "primary"}}
	if p.Enabled {
		actions[0] = action{Label: "Disable", Icon: "pause", URL: here + "/disable", Post: true}
	}
	if p.InterruptedAt != nil {
		actions = append(actions, action{Label: "Keep disabled", Icon: "pause", URL: here + "/disable", Post: true})
	}
	actions = append(actions, action{Label: "Rescan", Icon: "rotate-cw", URL: here + "/dry-run", Post: true},
		action{Label: "Edit…", Icon: "pencil", URL: here + "/edit"}, action{Label: "Remove…", Icon: "trash-2", URL: here + "/remove"})
	var remedies []action
	if slices.ContainsFunc(plan.Items, func(d shape.PolicyDecision) bool { return len(d.Held) > 0 }) {
		remedies = append(remedies, action{Label: "Review the change", URL: v.url("folders", p.ID, "large-change"), Link: true})
	}
	if p.Rule.Refresh {
		remedies = append(remedies, action{Label: "Restore…", URL: query(v.url("folders", "restore"), "path", p.Daemons[string(p.Rule.Source)]+":")})
	}
	// What a person has cancelled only waits, and is not counted as unmet.
	if plan.Counts["unmet"] > 0 || slices.ContainsFunc(plan.Items, func(d shape.PolicyDecision) bool { return d.CalledOff }) {
		remedies = append(remedies, action{Label: "Try again", URL: here + "/retry", Post: true})
	}
	if plan.Counts["unmet"] > 0 {
		remedies = append(remedies, action{Label: "Create missing routes", URL: here + "/routes", Post: true})
	}
	if slices.ContainsFunc(plan.Items, lost) {
		remedies = append(remedies, action{Label: "Forget lost content…", URL: here + "/forget"})
	}
	var notes []string
	for _, note := range plan.MarkedNotes {
		notes = append(notes, inPageWords(note))
	}
	return &page{View: "policy", Title: p.Name, State: p.Status(), Lead: sentence(p.Text), Live: true, Actions: v.ifOperates(actions...),
		Tabs:   v.verdictTabs(shape.PolicyVerdicts(), plan.Counts),
		Crumbs: []link{{Label: "Policies", URL: v.url("policies")}}, CLI: cli(withFlags("policies show "+p.ID, "verdict", v.value("verdict"))...),
		Data: struct {
			policyRow
			Work, Notes []string
			Remedies    []action
			Rows        list[shape.PolicyDecision]
		}{p, policyWork(plan), notes, v.ifOperates(remedies...), pageUpTo(v, plan.Items, plan.NextCursor)}}, nil
}

// lost reports content that needs attention until the policy forgets it.
func lost(d shape.PolicyDecision) bool {
	return d.Verdict == "unmet" && d.Lost
}

func changePolicy(verb, said string) handler {
	return func(v *visit) (*page, error) {
		return done(v.url("policies", v.PathValue("id")), said), v.call(http.MethodPost, v.policyPath(verb), nil, nil)
	}
}

// enablePolicyForm sends the revision that it showed, so that nobody enables a rule that they have not read.
func enablePolicyForm(v *visit) (*form, error) {
	var plan shape.PolicyPlan
	if err := v.get(apiQuery(v.policyPath("plan"), shape.PolicyPlanQuery{Limit: 1}), &plan); err != nil {
		return nil, err
	}
	p := plan.Policy
	f := &form{Title: "Enable " + p.Name + "?", Text: append([]string{"From now on, and without asking again: " + p.Text + "."}, policyWork(plan)...),
		Fields: []field{{Name: "revision", Kind: "hidden", Value: plain(p.Revision)}}, Verb: "Enable policy", Cancel: v.url("policies", p.ID),
		CLI: cli("policies", "enable", p.Name)}
	for _, note := range plan.MarkedNotes {
		f.Text = append(f.Text, sentence(inPageWords(note)))
	}
	if len(plan.Problems) > 0 {
		f.Verb = "Enable anyway"
	}
	if p.Rule.GiveUp != nil {
		f.Danger, f.Confirm = true, nameToType(p.Name)
	}
	f.Do = func() (*page, error) {
		body := shape.PolicyRevision{Revision: int64((&amounts{v: v}).whole("revision"))}
		return done(f.Cancel, "The policy is enabled."), v.call(http.MethodPost, v.policyPath("enable"), body, nil)
	}
	return f, nil
}

func policyDecisionForm(v *visit, p shape.ArchivePolicy) (*form, error) {
	decision := v.PathValue("decision")
	f := &form{Danger: true, Cancel: v.url("policies", p.ID), CLI: cli("policies", decision, p.Name)}
	switch decision {
	case "remove":
		f.Title, f.Verb, f.Text = "Remove "+p.Name+"?", "Remove policy", []string{"Copies stay, and what the policy has in the trash waits for your decision. The copies will no longer be maintained."}
		f.Do = v.sending(http.MethodDelete, v.policyPath(), done(v.url("policies"), "The policy is removed."))
	case "forget":
		f.Title, f.Verb = "Forget what "+p.Name+" has lost?", "Forget it"
		f.Text = []string{"The policy stops tracking evicted content that has no intact copy left, and content that lacks a copy since the source dropped it. " +
			"The server still checks any evicted files that are left. No copy is removed."}
		var names []string
		if err := eachPage(v, v.policyPath("plan"), shape.PolicyPlanQuery{Verdict: "unmet"}, func(unmet []shape.PolicyDecision) bool {
			for _, d := range unmet {
				if lost(d) {
					names = append(names, clip(60, d.Name))
				}
			}
			return false
		}); err != nil {
			return nil, err
		}
		if len(names) > 0 {
			f.Text = append(f.Text, "Lacking an intact copy now: "+clip(600, strings.Join(names, ", "))+" ("+number(len(names))+" in all).")
		}
		f.Do = func() (*page, error) { return changePolicy("forget", "The lost content is no longer tracked.")(v) }
	default:
		return nil, fault.New(fault.NotFound, "there is no such page")
	}
	return f, nil
}
