package console

import (
	_ "embed"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/agentenv"
	"signalbox/transport/api/shape"
)

// celeryExample takes a machine with nothing but Python to a first failed task. An agent's environment replaces the line
// ENVIRONMENT.
//
//go:embed agents_example.sh
var celeryExample string

// firstAgent is the way out of an empty page, for the partial "first-agent". URL is empty if the visitor may not mint.
type firstAgent struct{ URL, CLI string }

func (v *visit) firstAgent() firstAgent {
	start := firstAgent{CLI: v.cli("agents", "create", "web-1", "--out", "web-1.env")}
	if v.may(http.MethodPost, v.api("agents")) {
		start.URL = v.projectURL("agents", "new")
	}
	return start
}

type agentSetup struct {
	shape.AgentDetail
	Slug         string
	Trust        string       // lines that make a worker trust the server's own authority, if it has to
	ComposeTrust string       // the same for a container
	Task, Failed *shape.Event // the latest that it reported

	// Only in the answer that minted it.
	Environment, EnvFile, Example string
	First                         bool // no agent of the project has ever connected
	Reach                         reach
}

func newAgentForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, v.api("agents")); err != nil {
		return nil, err
	}
	address, err := v.address()
	if err != nil {
		return nil, err
	}
	var agents []shape.Agent
	if err := v.getIfAllowed(v.api("agents"), &agents); err != nil {
		return nil, err
	}
	name := freeName("web-1", "web", func(name string) bool {
		return slices.ContainsFunc(agents, func(a shape.Agent) bool { return a.Name == name })
	})
	offer, err := v.eventsOffer()
	if err != nil {
		return nil, err
	}
	return &form{Title: "New agent", View: "agent-new", Data: offer, Verb: "Create agent", Cancel: v.projectURL("agents"),
		CLI: v.cli("agents", "create", name, "--out", name+".env"),
		Text: []string{"An agent is the name and token that your workers connect with. Next you get the lines to copy, and an " +
			"example to try."},
		Fields: []field{
			{Name: "name", Label: "Name", Value: name, Required: true, Help: "All workers of one deployment can share an agent."},
			addressField(address, "the worker")},
		Do: func() (*page, error) {
			return v.mintAgent(address.Authority, !slices.ContainsFunc(agents, func(a shape.Agent) bool { return a.LastSeenAt != nil }))
		}}, nil
}

func (v *visit) mintAgent(authority *shape.Authority, first bool) (*page, error) {
	r, err := reachOf(v.value("address"), authority)
	if err != nil {
		return nil, err
	}
	if strings.ContainsAny(v.value("name"), "\r\n") { // it could end the example's here-document
		return nil, fault.Field("name", "must be one line")
	}
	var m shape.MintedAgent
	if err := v.call(http.MethodPost, v.api("agents"), shape.NewAgent{Name: v.value("name")}, &m); err != nil {
		return nil, err
	}
	env := agentenv.Of(r.URL, v.project.Slug, m)
	d := agentSetup{AgentDetail: shape.AgentDetail{Agent: m.Agent}, Slug: v.project.Slug, First: first,
		Environment: env.Shell(), EnvFile: env.File(), Example: strings.Replace(celeryExample, "ENVIRONMENT\n", env.Shell(), 1),
		Reach: r}
	d.trust(authority, r.URL)
	return &page{View: "agent-setup", Data: d, Title: "Connect " + m.Agent.Name,
		Lead: "Copy what you need before you leave: the token is shown only once."}, nil
}

// agentSetupPage has the steps without the token. The page with the token cannot be made again, so it takes its progress from here.
func agentSetupPage(v *visit) (*page, error) {
	d := agentSetup{Slug: v.project.Slug}
	if err := v.get(v.api("agents", v.PathValue("id")), &d.AgentDetail); err != nil {
		return nil, err
	}
	if d.RevokedAt != nil {
		return goTo(v.projectURL("agents", d.ID)), nil
	}
	address, err := v.address()
	if err != nil {
		return nil, err
	}
	d.trust(address.Authority, address.URL)
	// The project's latest events, not the agent's: looking for those of an agent without any reads them all.
	var events shape.Page[shape.Event]
	if err := v.getIfAllowed(firstRows(v.api("events"), shape.EventFilter{}, pageRows), &events); err != nil {
		return nil, err
	}
	for _, e := range slices.Backward(events.Items) {
		if e.AgentID == d.ID && e.TaskID != "" {
			if d.Task = &e; e.Kind == "task.failed" {
				d.Failed = &e
			}
		}
	}
	return &page{View: "agent-setup", Data: d, Title: "Connect " + d.Name, Live: true, CLI: v.cli("agents", "show", short(d.ID)),
		Lead:   "Three steps connect a worker as this agent.",
		Crumbs: []link{{Label: "Agents", URL: v.projectURL("agents")}, {Label: d.Name, URL: v.projectURL("agents", d.ID)}}}, nil
}
