package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// runTaskActions is the button that opens runTaskForm, for a visitor who may run tasks.
func (v *visit) runTaskActions() []action {
	if !v.may(http.MethodPost, v.api("commands")) {
		return nil
	}
	return []action{{Label: "Run task…", Icon: "play", URL: query(v.projectURL("tasks", "run"), "name", v.value("name"))}}
}

// taskSubmitter is an online agent with one of its engines that can submit tasks.
type taskSubmitter struct{ agentID, agent, engine string }

func (s taskSubmitter) value() string { return s.agentID + " " + s.engine }

func taskSubmitters(agents []shape.Agent) (all []taskSubmitter) {
	for _, a := range agents {
		if a.State != string(agent.Online) || a.RevokedAt != nil {
			continue
		}
		if len(a.EngineAdapters)+len(a.SchedulerAdapters) == 0 { // over long-poll it has not said what it offers
			all = append(all, taskSubmitter{a.ID, a.Name, ""})
		}
		for _, engine := range a.EngineAdapters {
			if slices.Contains(a.Capabilities[engine], "submit_task") {
				all = append(all, taskSubmitter{a.ID, a.Name, engine})
			}
		}
	}
	return all
}

func runTaskForm(v *visit) (*form, error) {
	var agents []shape.Agent
	var registered []shape.RegisteredTask
	var queues []shape.Named
	if err := cmp.Or(v.need(http.MethodPost, v.api("commands")), v.get(v.api("agents"), &agents),
		v.getIfAllowed(v.api("registered-tasks"), &registered), v.getIfAllowed(v.api("queues"), &queues)); err != nil {
		return nil, err
	}
	f := &form{Title: "Run task", Cancel: v.projectURL("tasks"), CLI: v.cli("tasks", "run", cmp.Or(v.value("name"), "TASK"))}
	submitters := taskSubmitters(agents)
	if len(submitters) == 0 {
		f.Text = []string{"No online agent of this project can start tasks. Start a worker and try again."}
		return f, nil
	}
	name := field{Name: "name", Label: "Task", Value: v.value("name"), Placeholder: "reports.nightly", Required: true}
	for _, t := range registered {
		name.Options, name.Help = append(name.Options, option{Value: t.Name}), "Type to search the tasks that online workers have registered."
	}
	queue := field{Name: "queue", Label: "Queue", Placeholder: "The task’s default"}
	for _, q := range queues {
		queue.Options = append(queue.Options, option{Value: q.Name})
	}
	f.Verb, f.Fields = "Run task", []field{name,
		{Name: "args", Label: "Arguments", Kind: "textarea", Placeholder: argsExample},
		{Name: "kwargs", Label: "Keyword arguments", Kind: "textarea", Placeholder: kwargsExample,
			Help: "Both are JSON. They are stored with the command, where everyone in this project can read them."}, queue}
	if len(submitters) > 1 {
		through := field{Name: "through", Label: "Send through agent", Kind: "select", Options: []option{{Label: "Choose by the task"}}}
		for _, s := range submitters {
			through.Options = append(through.Options, option{Value: s.value(), Label: s.agent + " (" + cmp.Or(s.engine, "long-poll") + ")"})
		}
		f.Fields = append(f.Fields, through)
	}
	if len(registered) > 0 {
		f.Fields = append(f.Fields, field{Name: "unregistered", Kind: "checkbox", Label: "Run it even if no online worker has registered it"})
	}
	f.Do = func() (*page, error) {
		through, err := v.chooseSubmitter(submitters, registered)
		if err != nil {
			return nil, err
		}
		return v.submitTask(through)
	}
	return f, nil
}

// chooseSubmitter finds the agent for the form's task. It catches a mistyped name, which the agent would queue all the same.
func (v *visit) chooseSubmitter(all []taskSubmitter, registered []shape.RegisteredTask) (s taskSubmitter, err error) {
	at := slices.IndexFunc(registered, func(t shape.RegisteredTask) bool { return t.Name == v.value("name") })
	fit := slices.DeleteFunc(slices.Clone(all), func(s taskSubmitter) bool {
		if chosen := v.value("through"); chosen != "" {
			return s.value() != chosen
		}
		return at >= 0 && s.engine != "" && s.engine != registered[at].Engine
	})
	if len(fit) != 1 {
		// Agents may use different brokers, so there is no safe guess.
		return s, fault.Field("through", "choose an online agent that uses the task’s broker")
	}
	listed := slices.ContainsFunc(registered, func(t shape.RegisteredTask) bool { return t.Engine == fit[0].engine })
	if listed && at < 0 && v.value("unregistered") == "" {
		return s, fault.Field("name", "no online worker has registered this task; correct the name, or tick the box below")
	}
	return fit[0], nil
}

func (v *visit) submitTask(through taskSubmitter) (*page, error) {
	payload := map[string]any{"name": v.value("name"), "queue": optional.Of(v.value("queue")), "engine": optional.Of(through.engine)}
	for _, part := range []struct{ name, kind, example string }{{"args", "list", argsExample}, {"kwargs", "object", kwargsExample}} {
		text := v.value(part.name)
		if text == "" {
			continue
		}
		if !json.Valid([]byte(text)) || text[0] != part.example[0] {
			return nil, fault.Field(part.name, "must be a JSON %s, such as %s", part.kind, part.example)
		}
		payload[part.name] = json.RawMessage(text)
	}
	body := shape.NewCommand{Action: "submit_task"}
	body.AgentID, body.IdempotencyKey = shape.UUID(through.agentID), v.requestID()
	var err error
	if body.Payload, err = json.Marshal(payload); err != nil {
		return nil, err
	}
	id, err := (&taskOrder{v: v, route: v.api("commands")}).issue(&body)
	// The task has no page until a worker reports it. The command's page says how far it is, and then leads on.
	return goTo(query(v.projectURL("commands", id), "follow", "task")), err
}
