package fire

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/term"
	"signalbox/store"
)

// What an open fire can wait for.
const (
	WaitsForNothing = ""       // it has ended
	WaitsForAgent   = "agent"  // an online agent that lists the engine and can use its broker
	WaitsForResult  = "result" // the agent's result
)

// Candidate is one agent of the project and whether a fire can be routed to it.
type Candidate struct {
	AgentID  uuid.UUID
	Agent    string
	State    agent.State
	Engines  []string // as reported, or as declared
	Declared bool     // Engines are declared: the agent reports none
	Eligible bool
	Reason   string
}

// Explanation says in sentences where a fire stands: what it waits for, which agents could take it and why each of them can
// or cannot, what happens next and when.
type Explanation struct {
	Fire       Fire
	Summary    string
	Sentences  term.Sentences
	WaitingFor string
	Candidates []Candidate
	Next       command.NextStep
	ExpiresAt  *time.Time // of a buffered fire
}

// maxExplained bounds the agents that an explanation goes through.
const maxExplained = 50

// agentView is an agent with what routing looks at.
type agentView struct {
	agent.Agent
	declared []string
	sessions []command.SessionInfo
	refused  []string          // why it was turned away lately
	outages  map[string]string // by engine, why it cannot use the broker; see noteOutages
}

// engines are the engines that count for the agent.
func (v *agentView) engines() (names []string, declared bool) {
	if !v.ReportedInventory() {
		return v.declared, len(v.declared) > 0
	}
	return v.EngineAdapters, false
}

// longPoll reports whether every session of the agent is a long poll.
func (v *agentView) longPoll() bool {
	return len(v.sessions) > 0 && !slices.ContainsFunc(v.sessions, func(s command.SessionInfo) bool { return s.Transport != agent.LongPoll })
}

// Explain tells where a fire of the project stands; NotFound when there is none.
func (f *Fires) Explain(ctx context.Context, projectNo int64, fireID uuid.UUID) (Explanation, error) {
	var (
		e      explanation
		agents []agentView
	)
	err := f.st.View(ctx, func(tx store.Reader) (err error) {
		if e.fire, err = fireOfProject(tx, projectNo, fireID); err != nil {
			return fault.Named(err, "fire")
		}
		e.now = tx.Now()
		if e.project, err = projectSlug(tx, projectNo); err != nil {
			return err
		}
		if e.beforeRestore, err = isBeforeRestore(tx, e.fire.ScheduledFor); err != nil {
			return err
		}
		if e.fire.Status != Buffered {
			return nil
		}
		p, err := pendingOfFire(tx, e.fire.No)
		if err != nil {
			return err
		}
		e.pending = &p
		if agents, err = views(tx, projectNo); err != nil {
			return err
		}
		return noteOutages(tx, Group{projectNo, p.Engine}, agents)
	})
	if err != nil {
		return Explanation{}, err
	}
	if e.fire.Status == Buffered {
		f.attach(agents)
		return e.buffered(agents), nil
	}
	if e.fire.CommandID != nil {
		cmd, err := f.cmds.Explain(ctx, projectNo, *e.fire.CommandID)
		switch {
		case err == nil:
			e.command = &cmd
		case !fault.Is(err, fault.NotFound):
			return Explanation{}, err
		}
	}
	return e.settled(), nil
}

// views are the live agents of the project with what is declared of them.
func views(tx store.Reader, projectNo int64) ([]agentView, error) {
	agents, err := agent.ListAgents(tx, projectNo, false)
	if err != nil {
		return nil, err
	}
	declared, err := declaredEngines(tx, projectNo, 0)
	if err != nil {
		return nil, err
	}
	out := make([]agentView, len(agents))
	for i := range agents {
		out[i].Agent = agents[i]
		out[i].outages = map[string]string{}
		for _, d := range declared {
			if d.AgentNo == agents[i].No {
				out[i].declared = append(out[i].declared, d.Engine)
			}
		}
	}
	return out, nil
}

// attach adds the sessions and refusals of this moment.
func (f *Fires) attach(agents []agentView) {
	for i := range agents {
		v := &agents[i]
		v.sessions = f.presence.Sessions(v.ID)
		v.refused = command.WhyRefused(f.opts.Refused, v.ID, v.Name, v.LastSeenAt, v.sessions)
	}
}

// explanation collects the sentences about one fire.
type explanation struct {
	now     time.Time
	project string // slug
	fire    Fire
	pending *Pending
	command *command.Explanation
	out     Explanation

	beforeRestore bool // the run was due before the last restore
}

// adviseTrigger ends the advice with the command that runs the schedule.
func (e *explanation) adviseTrigger(advice, scheduleRef string) {
	if e.beforeRestore {
		e.say("%s", restoreWarning)
	}
	e.say("%s: `signalbox schedules trigger %s --project %s`.", advice, scheduleRef, e.project)
}

func (e *explanation) say(format string, args ...any) {
	e.out.Sentences.Add(fmt.Sprintf(format, args...))
}

func (e *explanation) begin() {
	e.out = Explanation{Fire: e.fire, Candidates: []Candidate{}}
	how := "for the slot " + rawjson.FormatTime(e.fire.ScheduledFor)
	switch e.fire.Origin {
	case schedule.OriginCatchUp:
		how = "for the missed slot " + rawjson.FormatTime(e.fire.ScheduledFor)
	case schedule.OriginTrigger:
		how = "manually"
	}
	if !e.fire.Foreign() {
		e.say("Schedule %s was triggered %s at %s.", e.fire.ScheduleName, how, when(e.now, e.fire.FiredAt))
	}
}

// buffered explains a fire that waits for an agent.
func (e *explanation) buffered(agents []agentView) Explanation {
	e.begin()
	p := e.pending
	if p.OnHold {
		e.out.WaitingFor, e.out.Summary = command.WaitsForDecision, command.HeldSummary
		e.out.Next = command.NextStep{Code: term.CodeNothing, What: "nothing, while it is held"}
		e.say("%s", e.out.Summary)
		return e.out
	}
	e.out.WaitingFor = WaitsForAgent
	e.out.ExpiresAt = &p.ExpiresAt
	w := waitFor(e.project, p.Engine, agents)
	e.out.Summary = "It is waiting for " + w.what + ": " + w.why + "."
	if w.ready != "" {
		e.out.Summary = "Agent " + w.ready + " is online and can take it: it will be sent as soon as that agent has capacity."
		e.out.Next = command.NextStep{What: "it is sent to agent " + w.ready}
	} else {
		e.out.Next = command.NextStep{Code: term.CodeExpiry, What: "it expires", At: &p.ExpiresAt}
	}
	e.say("%s", e.out.Summary)
	e.out.Sentences.Add(w.hints...)
	if p.Approved {
		e.say("A user chose to run it after a restore: it will be sent regardless of catch_up.")
	} else if p.Held {
		e.say("The server has just started: if an agent reconnects in time, it will be sent regardless of catch_up.")
	} else if w.outage != "" {
		e.say("When the broker is back, the schedule's catch_up decides whether it is sent or dropped.")
	} else {
		e.say("When an agent connects, the schedule's catch_up decides whether it is sent or dropped.")
	}
	e.out.Sentences.AddAs(term.CodeExpiry, fmt.Sprintf("Without an agent it expires at %s.", when(e.now, p.ExpiresAt)))
	e.out.Candidates = w.candidates
	return e.out
}

// settled explains a fire that is not in the buffer.
func (e *explanation) settled() Explanation {
	e.begin()
	id := "its command"
	if e.fire.CommandID != nil {
		id = "command " + e.fire.CommandID.String()
	}
	end := e.fire.FiredAt
	if e.fire.FinishedAt != nil {
		end = *e.fire.FinishedAt
	}
	switch e.fire.Status {
	case Delivered:
		e.out.WaitingFor = WaitsForResult
		e.out.Summary = "It was sent as " + id + " and has no result yet."
		e.out.Next = command.NextStep{What: "it ends with the agent's result"}
		if e.untaken() {
			e.out.Summary = "No agent took " + id + " in time: no task was submitted."
			e.out.Next = command.NextStep{Code: term.CodeNothing, What: "nothing: it stays delivered"}
		}
	case AckedSuccess:
		e.out.Summary = fmt.Sprintf("The agent submitted the task at %s, %s after the run was created.", when(e.now, end), latency(e.fire))
		if e.fire.Foreign() {
			e.out.Summary = fmt.Sprintf("A worker got a task with the name and arguments of schedule %s at %s.", e.fire.ScheduleName, when(e.now, end))
		}
		if e.fire.TaskID != nil {
			e.out.Summary += " " + e.fire.outcome()
		}
	case AckedFailed:
		e.out.Summary = fmt.Sprintf("The agent reported a failure at %s%s.", when(e.now, end), command.Because(e.fire.ErrorMessage))
	case Failed:
		e.out.Summary = fmt.Sprintf("It failed at %s%s.", when(e.now, end), command.Because(e.fire.ErrorMessage))
	case BufferExpired:
		e.out.Summary = fmt.Sprintf("It was dropped without being sent at %s%s.", when(e.now, end), command.Because(e.fire.ErrorMessage))
	default:
		e.out.Summary = "It was created and has not been sent yet."
	}
	if e.fire.Unconfirmed {
		e.out.Summary = e.fire.unconfirmedSummary()
	}
	e.say("%s", e.out.Summary)
	switch {
	case e.command != nil:
		e.say("Status of %s: %s", id, e.command.Summary)
		switch {
		case e.fire.Status != Delivered || e.command.Command.Status != command.TimedOut:
		case e.untaken():
			e.adviseTrigger("The run stays delivered. To run it again", e.fire.ScheduleName)
		default:
			e.say("A late result still ends the run; without one it stays delivered.")
		}
		e.say("Details: `signalbox commands explain %s --project %s`.", e.fire.CommandID, e.project)
	case e.fire.CommandID != nil:
		e.say("Retention has removed %s.", id)
	}
	switch {
	case e.fire.Unconfirmed:
		e.say("Signalbox does not repeat this run.")
	case optional.Value(e.fire.ErrorCode) == CodeMoved:
		e.say("The run at the schedule's new time replaces it.")
	case e.fire.Status.Bad() || e.fire.Status == BufferExpired:
		e.adviseTrigger("Signalbox does not repeat this run. To run the task now", e.fire.ScheduleID.String())
	}
	if e.fire.Status.Finished() {
		e.out.Next = command.NextStep{Code: term.CodeNothing, What: "nothing: it has ended"}
	}
	return e.out
}

// unconfirmedSummary says why the run is unconfirmed, and what is known of its task.
func (f *Fire) unconfirmedSummary() string {
	why := whyUnconfirmed(cmp.Or(optional.Value(f.ErrorMessage), "its command timed out"))
	summary := "It is unconfirmed and may have run: " + why + ". "
	if f.Status == Failed {
		summary += "A result from the agent would still correct that. "
	}
	if f.TaskID == nil {
		return summary + checkFirst
	}
	return summary + "A task with its name and arguments was reported after it was sent, so it probably was submitted. " + f.outcome()
}

// outcome says what became of the run's task.
func (f *Fire) outcome() string {
	if f.TaskLost {
		return "Task " + *f.TaskID + " is lost: it started, but its worker no longer runs it."
	}
	if f.TaskExpired {
		return "Task " + *f.TaskID + " expired before a worker could start it."
	}
	switch state := optional.Value(f.TaskState); state {
	case "":
		return "There is no report on task " + *f.TaskID + " from a worker."
	case task.Success:
		return "Task " + *f.TaskID + " succeeded."
	case task.Failure:
		return "Task " + *f.TaskID + " failed."
	default:
		return "Task " + *f.TaskID + " is in the state " + state + "."
	}
}

// untaken tells that the time of the command was over before any session took it.
func (e *explanation) untaken() bool {
	return e.command != nil && e.command.Command.Status == command.TimedOut && !e.fire.Unconfirmed
}

func latency(f Fire) string {
	if f.LatencyMS == nil {
		return "some time"
	}
	return human.Span(time.Duration(*f.LatencyMS) * time.Millisecond)
}

// when writes a time with its distance from now.
func when(now, t time.Time) string { return term.Time(t, now) }

// wait is why fires of an engine wait.
type wait struct {
	ready      string // the agent that can take them; "" when none can
	what       string // they wait for
	why        string // the cause, without a full stop
	outage     string // of the broker, if that keeps an online agent from taking them
	hints      []string
	candidates []Candidate
}

// waitFor finds what fires of an engine wait for among the agents of a project. It is pure.
func waitFor(project, engine string, agents []agentView) wait {
	w := wait{what: "an online agent that lists the engine " + engine, candidates: []Candidate{}}
	var others, silent []string
	online := 0
	for i := range agents {
		v := &agents[i]
		c := judgeAgent(engine, v)
		if len(w.candidates) < maxExplained {
			w.candidates = append(w.candidates, c)
			if len(c.Engines) == 0 || slices.Contains(c.Engines, engine) {
				w.hints = append(w.hints, v.refused...)
			}
		}
		if v.State != agent.Online {
			continue
		}
		online++
		switch {
		case c.Eligible:
			// What is reported wins over what is declared.
			if w.ready == "" || (!c.Declared && slices.ContainsFunc(w.candidates, func(o Candidate) bool { return o.Agent == w.ready && o.Declared })) {
				w.ready = v.Name
			}
		case slices.Contains(c.Engines, engine):
			w.outage = v.outages[engine]
		case !v.ReportedInventory():
			silent = append(silent, v.Name)
		default:
			others = append(others, v.Name+" lists "+orNone(v.EngineAdapters))
		}
	}
	switch {
	case w.outage != "":
		w.what, w.why = "the broker", w.outage
	case len(agents) == 0:
		w.why = "the project has no agent"
	case online == 0:
		w.why = "no agent is online"
	case len(others) > 0 && len(silent) == 0:
		w.why = "no online agent lists it (" + few(others) + ")"
	case len(others) == 0:
		w.why = "long-poll agents report no inventory, and no other agent is online"
	default:
		w.why = "no online agent lists it (" + few(others) + ") or they report no inventory"
	}
	if w.ready == "" && len(silent) > 0 {
		w.hints = append(w.hints, fmt.Sprintf("Online without an inventory: %s. Long-poll agents report no inventory, so they get no scheduled runs: "+
			"connect an agent over WebSocket that lists %s, or declare it with `signalbox agents declare-engines %s %s --project %s`.",
			few(silent), engine, silent[0], engine, project))
	}
	return w
}

// judgeAgent reports whether a fire of the engine can be routed to the agent, and why.
func judgeAgent(engine string, v *agentView) Candidate {
	names, declared := v.engines()
	c := Candidate{AgentID: v.ID, Agent: v.Name, State: v.State, Engines: names, Declared: declared}
	if c.Engines == nil {
		c.Engines = []string{}
	}
	lists := slices.Contains(names, engine)
	verb := "lists"
	if declared {
		verb = "is declared to run"
	}
	switch {
	case lists && v.State == agent.Online && v.outages[engine] != "":
		c.Reason = "it is online, but " + v.outages[engine]
	case lists && v.State == agent.Online:
		c.Eligible, c.Reason = true, "it is online and "+verb+" "+engine
	case lists:
		c.Reason = "it " + verb + " " + engine + " and is " + string(v.State)
	case !v.ReportedInventory() && v.State == agent.Unknown:
		c.Reason = "it has never connected"
	case !v.ReportedInventory() && v.longPoll():
		c.Reason = "it is connected over long-poll, where agents report no inventory"
	case !v.ReportedInventory():
		c.Reason = "it reports no inventory"
	default:
		c.Reason = "it lists " + orNone(names)
	}
	return c
}

func orNone(names []string) string {
	if len(names) == 0 {
		return "no engine"
	}
	return strings.Join(names, ", ")
}

// few joins the first names of a list.
func few(names []string) string {
	const most = 5
	if len(names) > most {
		return strings.Join(names[:most], "; ") + fmt.Sprintf("; and %d more", len(names)-most)
	}
	return strings.Join(names, "; ")
}
