package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func agentRoutes() []route {
	const all = "/p/{slug}/agents"
	return []route{
		show(all, agentsPage),
		dialog(all+"/new", askingAgain(newAgentForm)),
		show(all+"/{id}", agentPage),
		show(all+"/{id}/setup", agentSetupPage),
		dialog(all+"/{id}/revoke", revokeAgentForm),
	}
}

type agentRow struct {
	shape.Agent
	Badge string
}

func agentBadge(a *shape.Agent) string {
	switch {
	case a.RevokedAt != nil:
		return "revoked"
	case a.LastSeenAt == nil:
		return "never connected"
	}
	return a.State
}

func agentsPage(v *visit) (*page, error) {
	var agents []shape.Agent
	if err := v.get(apiQuery(v.api("agents"), shape.AgentsQuery{IncludeRevoked: true}), &agents); err != nil {
		return nil, err
	}
	var rows []agentRow
	states := map[string]int{}
	for _, a := range agents {
		state, asked := a.State, true
		if a.RevokedAt != nil {
			state, asked = "revoked", v.value("state") != "" || v.value("include_revoked") == "true"
		}
		if states[state]++; asked && v.passes("state", state) && v.passes("engine", a.EngineAdapters...) && v.nameMatches(a.Name) {
			rows = append(rows, agentRow{a, agentBadge(&a)})
		}
	}
	d := fleetOf(v, len(agents), rows, field{Name: "state", Label: "State", Kind: "select", Options: append(
		[]option{{Label: "Not revoked"}, {Value: "unknown", Label: "never connected"}}, options("online", "offline", "revoked")...)})
	p := &page{View: "agents", Data: d, Title: "Agents", Lead: "This project has no agent.", Live: true,
		CLI: v.cliWith("agents list", "state", v.value("state"), "revoked?", v.value("include_revoked"))}
	if v.value("state") == "revoked" {
		p.CLI = v.cli("agents", "list", "--revoked")
	}
	if active := len(agents) - states["revoked"]; active > 0 {
		p.Lead = fmt.Sprintf("%s of %s online.", number(states["online"]), count(active, "agent"))
	}
	if len(agents) > 0 && d.Start.URL != "" {
		p.Actions = []action{{Label: "New agent", URL: d.Start.URL, Icon: "plus", Tone: "primary", Link: true}}
	}
	return p, nil
}

type agentData struct {
	shape.AgentDetail
	Slug   string
	List   list[shape.Session]
	Losses []agentLoss
}

// agentLoss is what one run of an agent's process says it dropped.
type agentLoss struct {
	shape.TelemetryLoss
	What string
}

func agentPage(v *visit) (*page, error) {
	id, redirect, err := v.wholeID(inProject("agent"))
	if fault.Is(err, fault.NotFound) {
		return v.revokedAgent(err)
	}
	if id == "" {
		return redirect, err
	}
	d := &agentData{Slug: v.project.Slug}
	if err := v.get(v.api("agents", id), &d.AgentDetail); err != nil {
		return nil, err
	}
	d.List = pageOfAll(v, d.Sessions)
	for _, loss := range d.TelemetryLoss {
		if what := lossText(loss.Figures); what != "" {
			d.Losses = append(d.Losses, agentLoss{loss, what})
		}
	}
	p := &page{View: "agent", Data: d, Title: d.Name, State: agentBadge(&d.Agent), Lead: d.lead(), Live: true,
		CLI: v.cli("agents", "show", short(id)), Crumbs: []link{{Label: "Agents", URL: v.projectURL("agents")}}}
	if d.RevokedAt != nil {
		p.CLI = v.cli("agents", "show", id) // only its whole id still finds it
		return p, nil
	}
	p.Actions = []action{{Label: "How to connect", URL: v.projectURL("agents", id, "setup"), Link: true}}
	if v.may(http.MethodGet, v.api("commands")) {
		p.Actions = append(p.Actions, action{Label: "Commands", URL: query(v.projectURL("commands"), "agent_id", id), Link: true})
	}
	if v.may(http.MethodDelete, v.api("agents", id)) {
		p.Actions = append(p.Actions, action{Label: "Revoke…", URL: v.projectURL("agents", id, "revoke"), Tone: "danger"})
	}
	return p, nil
}

// revokedAgent leads to the agent that last had the path's name, which the failures that it reported still link to.
func (v *visit) revokedAgent(notFound error) (*page, error) {
	var agents []shape.Agent
	if err := v.get(apiQuery(v.api("agents"), shape.AgentsQuery{IncludeRevoked: true}), &agents); err != nil {
		return nil, err
	}
	agents = slices.DeleteFunc(agents, func(a shape.Agent) bool { return a.RevokedAt == nil || a.Name != v.PathValue("id") })
	if len(agents) == 0 {
		return nil, notFound
	}
	last := slices.MaxFunc(agents, func(a, b shape.Agent) int { return a.RevokedAt.Std().Compare(b.RevokedAt.Std()) })
	return goTo(v.projectURL("agents", last.ID)), nil
}

func (d *agentData) lead() string {
	switch {
	case d.RevokedAt != nil:
		return "It was revoked, and its token no longer works."
	case len(d.Sessions) > 0:
		return "It is connected, with " + count(len(d.Sessions), "session") + "."
	case d.LastSeenAt == nil:
		return "It has never connected."
	}
	return "It is not connected. Commands for it wait until it reconnects, or time out."
}

// lossText words the figures that are not zero. Agents report zeros too.
func lossText(figures json.RawMessage) string {
	var f struct {
		Events   int64            `json:"event_records"`
		Results  int64            `json:"command_results"`
		Other    int64            `json:"other_frames"`
		Unknown  int64            `json:"unclassified_frames"`
		Evicted  int64            `json:"capacity_evicted_frames"`
		Rejected int64            `json:"content_rejected_frames"`
		Adapters map[string]int64 `json:"adapter_events"`
	}
	if json.Unmarshal(figures, &f) != nil {
		return string(figures)
	}
	for _, n := range f.Adapters {
		f.Events += n
	}
	var parts []string
	say := func(n int64, noun, what string) {
		if n > 0 {
			parts = append(parts, count(n, noun)+" "+what+".")
		}
	}
	say(f.Events, "event", "lost")
	say(f.Results, "command result", "lost")
	say(f.Other+f.Unknown, "other message", "lost")
	say(f.Evicted, "message", "did not fit into its buffer")
	say(f.Rejected, "message", "had content that was rejected")
	return strings.Join(parts, " ")
}

func revokeAgentForm(v *visit) (*form, error) {
	route := v.api("agents", v.PathValue("id"))
	if err := v.need(http.MethodDelete, route); err != nil {
		return nil, err
	}
	var a shape.AgentDetail
	if err := v.get(route, &a); err != nil {
		return nil, err
	}
	effect := "Its token stops working, and this cannot be undone."
	if n := len(a.Sessions); n > 0 {
		effect = "This closes " + count(n, "session") + ". " + effect
	}
	return &form{Title: "Revoke " + a.Name + "?", Verb: "Revoke agent", Danger: true, Confirm: a.Name,
		Text:   []string{effect, "Its workers keep running, but no longer report here. What they have reported stays."},
		Cancel: v.projectURL("agents", a.ID), CLI: v.cli("agents", "revoke", short(a.ID)),
		Do: v.sending(http.MethodDelete, route, done(v.projectURL("agents"), "Revoked "+a.Name+"."))}, nil
}
