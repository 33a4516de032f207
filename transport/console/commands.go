package console

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
)

func commandRoutes() []route {
	const base = "/p/{slug}/commands"
	return []route{
		show(base, commandsPage),
		showOne(base+"/{id}", inProject("command"), commandPage),
		dialog(base+"/{id}/cancel", cancelCommandForm),
	}
}

var commandLabels = map[string]string{
	"add_consumer": "Start consuming", "bulk_retry": "Bulk retry", "cancel_consumer": "Stop consuming", "cancel_task": "Cancel task",
	"dlq.list": "List dead letters", "pool_grow": "Grow pool", "pool_shrink": "Shrink pool", "purge_queue": "Purge queue",
	"rate_limit": "Set rate limit", "reconcile_task": "Reconcile task", "requeue_dead_letter": "Requeue dead letter",
	"restart_worker": "Restart worker", "retry_task": "Retry task", "schedule.fire": "Run schedule", "schedule.resync": "Sync schedules",
	"submit_task": "Submit task",
}

// commandRow is a command with what its payload tells.
type commandRow struct {
	shape.Command
	Label, Subject, Agent string
	Engine, TaskID        string
}

func newCommandRow(c shape.Command, agents []shape.Named) commandRow {
	var p struct {
		Engine   string `json:"engine"`
		TaskID   string `json:"task_id"`
		TaskName string `json:"task_name"`
		Schedule string `json:"schedule_name"`
	}
	_ = json.Unmarshal(c.Payload, &p) // a field of another type stays empty
	r := commandRow{Command: c, Label: cmp.Or(commandLabels[c.Action], capitalized(words(c.Action))),
		Subject: cmp.Or(p.Schedule, p.TaskName, plain(c.TargetID)), Engine: p.Engine, TaskID: p.TaskID}
	if i := slices.IndexFunc(agents, func(a shape.Named) bool { return a.ID == plain(c.AgentID) }); i >= 0 {
		r.Agent = agents[i].Name
	}
	return r
}

// commandTable is what the partial "command-table" takes.
type commandTable struct {
	Slug string
	Rows []commandRow
}

func (v *visit) commandTable(commands []shape.Command, agents []shape.Named) commandTable {
	t := commandTable{Slug: v.project.Slug}
	for _, c := range commands {
		t.Rows = append(t.Rows, newCommandRow(c, agents))
	}
	return t
}

func (v *visit) commandAgents() (agents []shape.Named, err error) {
	err = v.getIfAllowed(apiQuery(v.api("agents"), shape.AgentsQuery{IncludeRevoked: true}), &agents)
	return agents, err
}

func commandsPage(v *visit) (*page, error) {
	agents, err := v.commandAgents()
	if err != nil {
		return nil, err
	}
	byAction, byAgent := oneOf("action", "Command"), oneOf("agent_id", cutLabel("Agent", pageRows, len(agents) > pageRows))
	for _, name := range slices.Sorted(maps.Keys(commandLabels)) {
		byAction.Options = append(byAction.Options, option{Value: name, Label: commandLabels[name]})
	}
	for _, a := range agents[:min(len(agents), pageRows)] {
		byAgent.Options = append(byAgent.Options, option{Value: a.ID, Label: clip(60, a.Name)})
	}
	f := v.filters(oneOf("status", "State", "pending", "dispatched", "completed", "failed", "timeout", "cancelled"), byAction, byAgent, sinceFilter())
	l, err := searchOf[shape.Command](v, v.api("commands"), f.Query)
	if err != nil {
		return nil, err
	}
	line := withFlags("commands list", "state", v.value("status"), "action", v.value("action"), "agent", v.value("agent_id"), "since", v.value("since"))
	data := struct {
		Filters filters
		List    list[shape.Command]
		Table   commandTable
		First   string
	}{f, l, v.commandTable(l.Items, agents), v.cli("tasks", "retry", "TASK")}
	return &page{View: "commands", Data: data, Title: "Commands", Lead: "Commands sent to agents, and their results.", Live: true,
		CLI: v.cli(line...)}, nil
}

func commandPage(v *visit, id string) (_ *page, err error) {
	var e shape.CommandExplanation
	if err := v.get(v.api("commands", id, "explain"), &e); err != nil {
		return nil, err
	}
	if e.Command.AgentID == nil {
		return goTo(v.projectURL("bulk-retries", id)), nil
	}
	var agent shape.Named
	if err := v.getIfAllowed(v.api("agents", e.Command.AgentID), &agent); err != nil {
		return nil, err
	}
	c := newCommandRow(e.Command, []shape.Named{agent})
	data := struct {
		commandRow
		Slug, TaskURL string
		Why           *why
		Outcome       *commandOutcome
		Follow        bool // go on to the task once it has a page
	}{commandRow: c, Follow: v.value("follow") == "task", Slug: v.project.Slug, Why: v.whyCommand(e, c)}
	if t, err := v.reportedTask(c.Engine, c.TaskID); err != nil {
		return nil, err
	} else if t != nil {
		data.TaskURL, data.Subject = v.projectURL("tasks", t.Engine, t.TaskID), t.Name
	}
	if data.Outcome, err = v.commandOutcome(c); err != nil {
		return nil, err
	}
	p := &page{View: "command", Data: data, Title: c.Label + " " + data.Subject, Live: true,
		Crumbs: []link{{Label: "Commands", URL: v.projectURL("commands")}}, CLI: v.cli("commands", "explain", id)}
	if data.Outcome == nil { // "completed" beside a task that failed again would mislead
		p.State = c.Status
	}
	if !c.Terminal() && v.may(http.MethodPost, v.api("commands", id, "cancel")) {
		p.Actions = []action{{Label: "Cancel command…", URL: v.projectURL("commands", id, "cancel"), Tone: "danger"}}
	}
	return p, nil
}

func cancelCommandForm(v *visit) (*form, error) {
	route := v.api("commands", v.PathValue("id"))
	if err := v.need(http.MethodPost, route+"/cancel"); err != nil {
		return nil, err
	}
	var c shape.Command
	if err := v.get(route, &c); err != nil {
		return nil, err
	}
	row := newCommandRow(c, nil)
	name := "“" + strings.TrimSpace(row.Label+" "+clip(80, row.Subject)) + "”"
	f := &form{Title: "Cancel this command?", Cancel: v.projectURL("commands", c.ID), CLI: v.cli("commands", "cancel", c.ID)}
	switch c.Status {
	case "pending":
		f.Text = []string{name + " is still waiting for its agent. If you cancel it, it will not be sent."}
	case "dispatched":
		f.Text = []string{name + " has already been sent, so the agent may still carry it out. Signalbox will stop waiting for its result."}
	default:
		f.Text = []string{name + " has already ended."}
		return f, nil
	}
	f.Verb, f.Danger = "Cancel command", true
	f.Do = v.sending(http.MethodPost, route+"/cancel", done(f.Cancel, "The command was cancelled."))
	return f, nil
}
