package console

import (
	"net/http"
	"slices"
	"strconv"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// control is a form that has the server or an agent do something to a worker or a queue.
type control struct {
	form
	route      string // below commands/
	capability string // that the agent must offer; "" when all can do it
	flags      []any  // of `commands issue`
	body       func() (shape.CommandRequest, error)
}

// serverControls reports whether the server itself carries out the commands for an engine's workers, queues and cancels.
func (v *visit) serverControls(engine string) (bool, error) {
	b, err := v.celeryBroker()
	return b != nil && b.Control && b.Engine == engine, err
}

// agentsOffering returns the agents that can take a command, the online ones alone if there are any. An agent that connects by
// long-poll lists no engines, and may have any.
func agentsOffering(agents []shape.Agent, engine, capability string) []shape.Agent {
	var online, offline []shape.Agent
	for _, a := range agents {
		offers := slices.Contains(a.EngineAdapters, engine) && (capability == "" || slices.Contains(a.Capabilities[engine], capability))
		switch untold := len(a.EngineAdapters) == 0 && a.LastSeenAt != nil; {
		case !offers && !untold:
		case a.State == "online":
			online = append(online, a)
		default:
			offline = append(offline, a)
		}
	}
	if len(online) > 0 {
		return online
	}
	return offline
}

// build adds the choice of the agent and the sending.
func (c control) build(v *visit, engine string) (*form, error) {
	route, f := v.api("commands", c.route), &c.form
	if err := v.need(http.MethodPost, route); err != nil {
		return nil, err
	}
	byServer, err := v.serverControls(engine)
	if err != nil {
		return nil, err
	}
	words := []any{"commands", "issue", c.route}
	if !byServer {
		var agents []shape.Agent
		if err := v.get(v.api("agents"), &agents); err != nil {
			return nil, err
		}
		if agents = agentsOffering(agents, engine, c.capability); len(agents) == 0 {
			return &form{Title: f.Title, Cancel: f.Cancel, Text: []string{"No agent of this project can do this for " + engine + "."}}, nil
		}
		words = append(words, "--agent", chooseAgent(f, agents))
	}
	f.CLI = v.cli(slices.Concat(words, []any{"--engine", engine}, c.flags)...)
	f.Do = func() (*page, error) {
		body, err := c.body()
		if err != nil {
			return nil, err
		}
		*body.Options() = shape.CommandOptions{AgentID: shape.UUID(v.value("agent_id")), IdempotencyKey: f.RequestID}
		var issued shape.Command
		err = v.call(http.MethodPost, route, body, &issued)
		if kept := plain(fault.Details(err)["command_id"]); fault.Is(err, fault.AgentOffline) && kept != "" {
			issued.ID, err = kept, nil // its page says what it waits for
		}
		return goTo(v.projectURL("commands", issued.ID)), err
	}
	return f, nil
}

// chooseAgent adds the field for the agent, and returns its name for a command line.
func chooseAgent(f *form, agents []shape.Agent) string {
	if agents[0].State != "online" {
		f.Text = append(f.Text, "No agent that can do this is online. The command waits for a short time, then times out.")
	}
	through, name := field{Name: "agent_id", Kind: "hidden", Value: agents[0].ID}, agents[0].Name
	if len(agents) > 1 { // they may belong to different brokers, so none is chosen for the visitor
		through, name = field{Name: "agent_id", Label: "Send through", Kind: "select", Required: true, Options: []option{{Label: "Choose an agent"}},
			Help: "The agent of the deployment that this belongs to."}, "AGENT"
		for _, a := range agents {
			through.Options = append(through.Options, option{Value: a.ID, Label: a.Name})
		}
	}
	f.Fields = append(f.Fields, through)
	return name
}

func workerDialog(ask func(*visit, *shape.Worker) control) func(*visit) (*form, error) {
	return about((*visit).findWorker, func(v *visit, w shape.WorkerDetail) (*form, error) {
		c := ask(v, &w.Worker)
		c.Cancel, c.flags = v.projectURL("workers", w.ID), append([]any{"--worker", w.Name}, c.flags...)
		return c.build(v, w.Engine)
	})
}

func workerCommand(w *shape.Worker) shape.WorkerCommand {
	return shape.WorkerCommand{WorkerName: w.Name, Engine: w.Engine}
}

func restartWorkerForm(_ *visit, w *shape.Worker) control {
	effect := "The agent’s own process exits, if it has run for a minute and has a supervisor that starts it again."
	if w.Engine == "celery" {
		effect = "The processes of its pool are replaced. This needs the prefork pool and worker_pool_restarts = True. " +
			"Through an agent, it takes about a minute to be confirmed."
	}
	return control{route: "restart-worker", form: form{Title: "Restart " + w.Name + "?", Verb: "Restart worker", Danger: true,
		Text: []string{effect, "It was running " + count(w.ActiveTasks, "task") + " at its last report."}},
		body: func() (shape.CommandRequest, error) { return new(workerCommand(w)), nil }}
}

// resizePoolForm asks for a change, not for a size: the size that is known here may be a minute old.
func resizePoolForm(v *visit, w *shape.Worker) control {
	text := "The change lasts until the worker restarts."
	if w.Concurrency != nil {
		text = "It reports a pool size of " + number(w.Concurrency) + ". " + text
	}
	return control{route: "pool-resize", capability: "pool_grow", flags: []any{"--grow", 1},
		form: form{Title: "Resize the pool of " + w.Name, Text: []string{text}, Verb: "Resize pool", Fields: []field{
			{Name: "change", Label: "Change", Kind: "radio", Value: "grow", Options: []option{
				{Value: "grow", Label: "Add processes"}, {Value: "shrink", Label: "Remove processes"}}},
			{Name: "delta", Label: "How many", Kind: "number", Value: "1", Required: true}}},
		body: func() (shape.CommandRequest, error) {
			n, err := strconv.Atoi(v.value("delta"))
			if err != nil || n < 1 || n > 100 {
				return nil, fault.Field("delta", "must be a whole number from 1 to 100")
			}
			sign, known := map[string]int{"grow": 1, "shrink": -1}[v.value("change")]
			if !known {
				return nil, fault.Field("change", "choose whether to add or remove processes")
			}
			return &shape.ResizePool{WorkerCommand: workerCommand(w), Delta: sign * n}, nil
		}}
}

func addConsumerForm(v *visit, w *shape.Worker) control {
	return control{route: "add-consumer", capability: "add_consumer", flags: []any{"--queue", "QUEUE"},
		form: form{Title: "Add a queue to " + w.Name, Verb: "Add queue",
			Text:   []string{"The worker also consumes this queue until it restarts."},
			Fields: []field{{Name: "queue", Label: "Queue", Required: true, Value: v.value("queue"), Options: v.busiest("queue")}}},
		body: func() (shape.CommandRequest, error) {
			return &shape.ConsumerCommand{WorkerCommand: workerCommand(w), Queue: v.value("queue")}, nil
		}}
}

func cancelConsumerForm(v *visit, w *shape.Worker) control {
	queue := v.Form.Get("queue")
	return control{route: "cancel-consumer", capability: "cancel_consumer", flags: []any{"--queue", queue},
		form: form{Title: "Stop consuming " + queue + "?", Verb: "Stop consuming", Danger: true,
			Text: []string{w.Name + " stops consuming this queue until it restarts. Tasks stay in the queue for other workers."}},
		body: func() (shape.CommandRequest, error) {
			return &shape.ConsumerCommand{WorkerCommand: workerCommand(w), Queue: queue}, nil
		}}
}

func rateLimitForm(v *visit, w *shape.Worker) control {
	return control{route: "rate-limit", capability: "rate_limit", flags: []any{"--task", "TASK", "--rate", "10/m"},
		form: form{Title: "Limit a task on " + w.Name, Verb: "Set rate limit",
			Text: []string{"Limits how often this worker starts a task, until the worker restarts."},
			Fields: []field{{Name: "task_name", Label: "Task", Required: true, Options: v.busiest("task")},
				{Name: "rate", Label: "Rate", Required: true, Help: "For example 5/s, 10/m or 100/h. 0 removes the limit."}}},
		body: func() (shape.CommandRequest, error) {
			return &shape.RateLimit{TaskName: v.value("task_name"), Rate: v.value("rate"), WorkerName: w.Name, Engine: w.Engine}, nil
		}}
}

// busiest suggests names of tasks or queues.
func (v *visit) busiest(by string) (names []option) {
	var t shape.Trend
	_ = v.get(v.trendPath("6h", shape.TrendQuery{By: by, Limit: new(50)}), &t) // the form works without suggestions
	for _, s := range t.Series {
		if s.Name != "" {
			names = append(names, option{Value: s.Name})
		}
	}
	return names
}
