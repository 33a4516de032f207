package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// taskOrder is a command for one task while its dialog is open.
type taskOrder struct {
	v      *visit
	route  string
	task   shape.Task
	agents []shape.Agent // that could take it, the best first
	form   *form
}

// newTaskOrder begins a dialog. When no agent could take the command, the form says so and is complete.
func (v *visit) newTaskOrder(verb, action string) (*taskOrder, error) {
	o := &taskOrder{v: v, route: v.api("commands", strings.ReplaceAll(action, "_", "-"))}
	if err := cmp.Or(v.need(http.MethodPost, o.route), v.get(v.api("tasks", v.PathValue("engine"), v.PathValue("task_id")), &o.task)); err != nil {
		return nil, err
	}
	t := o.task
	o.form = &form{Title: verb + " " + clip(80, t.Name), Cancel: v.projectURL("tasks", t.Engine, t.TaskID),
		CLI: v.cli("tasks", strings.ToLower(verb), t.Engine+":"+t.TaskID)}
	byServer, err := v.serverControls(t.Engine)
	if err != nil || byServer && action == "cancel_task" {
		o.agents = []shape.Agent{{State: string(agent.Online)}} // A command that names no agent goes to the server.
		return o, err
	}
	if o.agents, err = v.agentsFor(t.Engine, t.TaskID, action); len(o.agents) == 0 {
		o.form.Text = []string{"No agent of this project can " + strings.ToLower(verb) + " " + t.Engine + " tasks. The Agents page shows what each one offers."}
	}
	return o, err
}

// agentsFor lists the agents that offer an action, or have not said what they offer. Agents may use different brokers, so the one
// that reported the task comes first even while it is offline.
func (v *visit) agentsFor(engine, taskID, action string) (agents []shape.Agent, err error) {
	const latest = 20 // those of Celery's own stream name no agent
	var events shape.Page[shape.Event]
	if err := cmp.Or(v.get(v.api("agents"), &agents),
		v.get(firstRows(v.api("events"), shape.EventFilter{Engine: engine, TaskID: taskID}, latest), &events)); err != nil {
		return nil, err
	}
	witness := ""
	for _, e := range slices.Backward(events.Items) {
		if slices.ContainsFunc(agents, func(a shape.Agent) bool { return a.ID == e.AgentID }) {
			witness = e.AgentID
		}
	}
	agents = slices.DeleteFunc(agents, func(a shape.Agent) bool {
		return a.RevokedAt != nil || len(a.EngineAdapters)+len(a.SchedulerAdapters) > 0 && !slices.Contains(a.Capabilities[engine], action)
	})
	rank := func(a shape.Agent) int {
		switch {
		case a.ID == witness:
			return 0
		case a.State == string(agent.Online):
			return 1
		}
		return 2
	}
	slices.SortStableFunc(agents, func(a, b shape.Agent) int { return rank(a) - rank(b) })
	return agents, nil
}

func agentChoice(agents []shape.Agent) field {
	f := field{Name: "agent_id", Label: "Send through agent", Kind: "select", Advanced: true, Help: "It must use the same broker as the task."}
	for _, a := range agents {
		f.Options = append(f.Options, option{Value: a.ID, Label: a.Name + " (" + a.State + ")"})
	}
	return f
}

// offerAgents adds the choice of an agent where there is one, and says what happens if the first is away.
func (o *taskOrder) offerAgents() {
	choice := agentChoice(o.agents)
	if first := o.agents[0]; first.State != string(agent.Online) {
		o.form.Text = append(o.form.Text, "Agent "+first.Name+" is offline. Start its worker within an hour and this will go through.")
		choice.Advanced = false
	}
	if len(o.agents) > 1 {
		o.form.Fields = append(o.form.Fields, choice)
	}
}

// command addresses the task and the chosen agent. It gives an offline agent an hour to reconnect.
func (o *taskOrder) command() (c shape.TaskCommand) {
	id := cmp.Or(o.v.value("agent_id"), o.agents[0].ID)
	c.AgentID, c.IdempotencyKey, c.Engine, c.TaskID = shape.UUID(id), o.v.requestID(), o.task.Engine, o.task.TaskID
	if slices.ContainsFunc(o.agents, func(a shape.Agent) bool { return a.ID == id && a.State != string(agent.Online) }) {
		c.TimeoutSeconds = int(time.Hour.Seconds())
	}
	return c
}

// issue stores the command and returns its id.
func (o *taskOrder) issue(body shape.CommandRequest) (string, error) {
	var c shape.Command
	err := o.v.call(http.MethodPost, o.route, body, &c)
	if fault.Is(err, fault.AgentOffline) {
		return plain(fault.Details(err)["command_id"]), nil
	}
	return c.ID, err
}

func cancelTaskForm(v *visit) (*form, error) {
	o, err := v.newTaskOrder("Cancel", "cancel_task")
	if err != nil {
		return nil, err
	}
	f := o.form
	if task.Terminal(o.task.State) {
		f.Text = []string{"This task has already ended."}
	}
	if f.Text != nil {
		return f, nil
	}
	f.Verb, f.Danger = "Cancel this task", true
	f.Text = []string{retry.CancelEffect}
	if caveat := retry.CancelCaveat(o.task.Engine); caveat != "" && o.task.State != task.Started {
		f.Text = append(f.Text, sentence(caveat))
	}
	o.offerAgents()
	f.Do = func() (*page, error) {
		id, err := o.issue(new(o.command()))
		return goTo(v.projectURL("commands", id)), err
	}
	return f, nil
}

func retryTaskForm(v *visit) (*form, error) {
	o, err := v.newTaskOrder("Retry", "retry_task")
	if err != nil {
		return nil, err
	}
	f, t := o.form, o.task
	var related shape.TaskRelated
	if err := v.get(v.api("tasks", t.Engine, t.TaskID, "related"), &related); err != nil {
		return nil, err
	}
	isExact := related.ExactRetry && v.URL.Query().Get("edit") == ""
	if !isExact && len(o.agents) == 0 {
		if related.RetryRefusal != "" {
			f.Text = []string{"This task cannot be retried: " + related.RetryRefusal + "."}
		}
		return f, nil
	}
	last := &shape.TaskRetry{}
	if len(related.Retries) > 0 {
		last = related.Retries[0]
	}
	f.Verb, f.Text = "Retry task", []string{retryEffect(t, last, retry.State(related.RetryState))}
	request := func() (*shape.RetryTask, error) {
		return &shape.RetryTask{TaskCommand: shape.TaskCommand{CommandOptions: shape.CommandOptions{IdempotencyKey: v.requestID()},
			TaskTarget: shape.TaskTarget{Engine: t.Engine, TaskID: t.TaskID}}}, nil
	}
	if isExact {
		f.Text = append(f.Text, exactRetry)
		if len(o.agents) > 0 {
			f.Alternative = &link{Label: "Edit the arguments…", URL: query(v.here(), "edit", "true")}
		}
	} else {
		request = o.offerRebuilt(&related, last)
	}
	if related.NeedsAgain {
		f.CLI += " --again"
		f.Fields = append(f.Fields, field{Name: "again", Kind: "checkbox", Label: "Run it again, even if that does its work twice"})
	}
	f.Do = func() (*page, error) {
		body, err := request()
		if err != nil {
			return nil, err
		}
		body.Again = v.value("again") != ""
		_, err = o.issue(body)
		if fault.Details(err)["error"] == command.NeedsAgain {
			return nil, fault.Field("again", "nothing was retried, because the work may be done already: tick this to run it anyway")
		}
		if fault.Details(err)["error"] == command.RetryRefused && slices.ContainsFunc(f.Fields, func(x field) bool { return x.Name == "rebuild" }) {
			return nil, fault.Field("rebuild", "nothing was retried, because the retry would differ from the task: tick this to run it anyway")
		}
		return goTo(f.Cancel), err // the task's page follows the retry, also into a second command
	}
	return f, nil
}

const exactRetry = "This is an exact retry: Signalbox sends the message that failed, with its queue, headers and the rest of its chain."

// offerRebuilt completes the dialog for a retry through an agent, and returns what reads its request from the form.
func (o *taskOrder) offerRebuilt(related *shape.TaskRelated, last *shape.TaskRetry) func() (*shape.RetryTask, error) {
	f, role := o.form, retry.Role(related.WorkflowRole)
	arguments := retryArgumentsOf(o.task, command.LacksArguments(plain(last.Error)))
	if caveat := retryCaveat(o.task.Engine, role); caveat != "" {
		f.Text = append(f.Text, caveat)
	}
	if related.ExactRetry {
		f.Text = append(f.Text, "If you leave the arguments as they are, the retry is exact.")
	}
	f.Text, f.Fields = append(f.Text, arguments.advice), arguments.fields()
	f.Warnings = retry.Warnings(related.PastExpiry, related.ArgumentsAtRisk, related.OtherQueue)
	if related.NeedsRebuild || related.ExactRetry && (role == retry.Step || related.OtherQueue != "") {
		f.CLI += " --rebuild"
		f.Fields = append(f.Fields, field{Name: "rebuild", Kind: "checkbox", Label: "Run it as a new task, although it differs from this one",
			Help: sentence(related.RetryRefusal)})
	}
	o.offerAgents()
	return func() (*shape.RetryTask, error) {
		body, err := arguments.body(o.v, o.command())
		if err == nil {
			body.Rebuild = o.v.value("rebuild") != ""
		}
		return body, err
	}
}

func retryEffect(t shape.Task, last *shape.TaskRetry, state retry.State) string {
	switch status := command.Status(last.Status); {
	case state.LostByRestore():
		return retry.RestoreWarning
	case state == retry.TaskRanAgain, state == retry.TaskResent, state == retry.TaskMaybeResent, state == retry.TaskReturned:
		return state.Warning()
	case status == command.Completed && !(last.Exact && plain(last.NewTaskState) == task.Failure):
		return "This task was already retried by " + retrier(last) + ". Retrying runs it once more."
	case status == command.Pending || status == command.Dispatched:
		return "A retry by " + retrier(last) + " is already on its way. With another one the task runs twice."
	case status == command.TimedOut:
		return "The last retry timed out. If it did go through, the task runs twice."
	case state.Warning() != "":
		return state.Warning()
	case t.LostAt != nil, t.Orphaned:
		return task.LostRetryWarning
	}
	return "The task is queued again and runs from the start."
}

// retryArguments is the part of the dialog about arguments. Left as they are, the agent looks up the original ones.
type retryArguments struct {
	args, kwargs         string // as the form shows them
	argsNote, kwargsNote string
	needed               bool // the agent cannot look them up
	fallback             bool // the recorded ones may stand in
	secretsKept          bool
	advice               string
}

// editable is a recorded list or object as JSON that survives a page, which replaces control characters; "" for anything else.
func editable(raw json.RawMessage) string {
	if bytes.IndexAny(raw, "[{") != 0 {
		return ""
	}
	return escapeUnprintable(string(raw))
}

// notEditableNote keeps an empty field from being taken for a task without such arguments.
func notEditableNote(raw json.RawMessage) string {
	var text string
	if json.Unmarshal(raw, &text) != nil || slices.Contains([]string{"", "()", "[]", "{}"}, text) {
		return ""
	}
	return "Recorded only as text, so enter these in full if you fill in either field: " + text
}

func retryArgumentsOf(t shape.Task, refused bool) retryArguments {
	a := retryArguments{args: editable(t.Args), kwargs: editable(t.Kwargs), secretsKept: t.SecretsKept,
		advice: "It keeps its arguments unless you change them here."}
	a.argsNote, a.kwargsNote = notEditableNote(t.Args), notEditableNote(t.Kwargs)
	switch e := engine.Of(t.Engine); {
	case e.Retry == engine.ByReference && !e.ReportsArgs:
	case e.Retry != engine.ByReference:
		a.needed, a.advice = true, "The agent of "+t.Engine+" cannot look up the original arguments. Check or enter them here."
	case t.SecretsKept || task.WholeArguments(t.Args, t.Kwargs) || retry.ReadPrintedArguments(t.Args, t.Kwargs).Obstacle == nil:
		a.fallback = true
	case t.StartedAt == nil && t.State == task.Unknown:
		a.advice = "It was never seen starting, so Celery probably has no arguments for it. Fill them in, or send it again from your application."
		a.needed = refused
	case refused:
		a.needed, a.advice = true, argumentsGone
	default:
		a.advice = "Some of its arguments are masked or missing here. If your Celery app sets result_extended = True, leave them as they " +
			"are and the real ones are used. Otherwise, fill them in."
	}
	return a
}

// recordedArgumentsField asks for consent, because a record may differ from the original without showing it.
func recordedArgumentsField() field {
	return field{Name: "recorded_arguments", Kind: "checkbox", Label: "If Celery no longer has the arguments, use Signalbox’s copy",
		Help: "The copy is exact for plain text and numbers. It has dates and decimals as text, and lacks arguments that your app hides. " +
			"Celery keeps its own only with a result backend and result_extended = True."}
}

func (a retryArguments) fields() []field {
	fields := []field{
		{Name: "override_args", Label: "Arguments", Kind: "textarea", Value: a.args, Placeholder: "A JSON list, such as [42] or []", Required: a.needed,
			Help: a.argsNote},
		{Name: "override_kwargs", Label: "Keyword arguments", Kind: "textarea", Value: a.kwargs,
			Placeholder: `A JSON object, such as {"user": 7} or {}`, Required: a.needed, Help: a.kwargsNote},
	}
	switch {
	case a.kwargsNote != "":
	case a.secretsKept:
		fields[1].Help = "Leave [REDACTED] as it is, and the worker gets the real value."
	case strings.Contains(a.args+a.kwargs, "[REDACTED"):
		fields[1].Help = "Everyone in this project can read what you enter, unless Signalbox recognizes it as a secret."
	}
	if a.fallback {
		fields = append(fields, recordedArgumentsField())
	}
	return fields
}

func (a retryArguments) body(v *visit, c shape.TaskCommand) (*shape.RetryTask, error) {
	body := &shape.RetryTask{TaskCommand: c}
	if !a.needed && v.value("override_args") == a.args && v.value("override_kwargs") == a.kwargs {
		body.RecordedArguments = v.value("recorded_arguments") != ""
		return body, nil
	}
	for _, part := range []struct{ name, kind, empty string }{{"override_args", "list", "[]"}, {"override_kwargs", "object", "{}"}} {
		if text := v.value(part.name); !json.Valid([]byte(text)) || text[0] != part.empty[0] {
			return nil, fault.Field(part.name, "enter a JSON %s, or %s for none", part.kind, part.empty)
		}
	}
	body.OverrideArgs, body.OverrideKwargs = json.RawMessage(v.value("override_args")), json.RawMessage(v.value("override_kwargs"))
	return body, nil
}
