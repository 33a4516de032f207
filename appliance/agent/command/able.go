package command

import (
	"context"
	"slices"
	"sort"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/action"
	published "signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Standing is an agent of a project as a target for an action of an engine that nobody named an agent for.
type Standing struct {
	No       int64
	ID       uuid.UUID
	Name     string
	State    agent.State
	Reported bool // its inventory lists the engine; otherwise it has reported none
	IsServer bool
	Able     bool   // it can take the action now
	Reason   string // why it cannot; "" for one that can
	rank     int
}

// Able judges every agent of a project for an action of an engine, the best target first: the server, those that reported the engine
// over a WebSocket, others that reported it, and last those that report nothing, as long-poll agents do
// (agents E.5, F.8). Those whose sessions are all silent follow, and then those that cannot take it, each with the reason.
func (c *Commands) Able(ctx context.Context, projectNo int64, action, engine string) (list []Standing, err error) {
	return store.Get(ctx, c.st, func(tx store.Reader) ([]Standing, error) { return c.AbleIn(tx, projectNo, action, engine) })
}

// AbleIn is Able inside the caller's transaction.
func (c *Commands) AbleIn(tx store.Reader, projectNo int64, actionName, engine string) ([]Standing, error) {
	spec, ok := action.Lookup(actionName)
	if !ok {
		return nil, fault.Field("action", "is unknown")
	}
	agents, err := selectAgents(tx, projectNo)
	if err != nil {
		return nil, err
	}
	misplaced, err := watch.MisplacedWorkers(tx, projectNo)
	if err != nil {
		return nil, err
	}
	out := make([]Standing, 0, len(agents)+1)
	server, serves, err := c.serverFor(tx, projectNo, actionName)
	if err != nil {
		return nil, err
	}
	if serves && engine == published.Celery {
		out = append(out, Standing{No: server.No, ID: server.ID, Name: server.Name, IsServer: true, Able: true, rank: -1})
	}
	for i := range agents {
		a := &agents[i]
		s := Standing{No: a.No, ID: a.ID, Name: a.Name, State: a.State, Reported: a.ReportedInventory()}
		sessions, barred := c.usableSessions(a, misplaced)
		s.rank, s.Reason = rankFor(a, spec, engine, sessions)
		if s.Reason != "" && barred != nil {
			s.Reason = barred.Note()
		}
		s.Able = s.Reason == ""
		out = append(out, s)
	}
	sort.SliceStable(out, func(i, j int) bool {
		if out[i].Able != out[j].Able {
			return out[i].Able
		}
		return out[i].rank < out[j].rank
	})
	return out, nil
}

// Best returns the able agents of equal rank that head the list; none when nobody is able.
func Best(list []Standing) []Standing {
	n := 0
	for n < len(list) && list[n].Able && list[n].rank == list[0].rank {
		n++
	}
	return list[:n]
}

// rankFor judges one agent: 0 reported over WebSocket, 1 reported, 2 unreported, 3 silent. reason is "" for one that is able.
func rankFor(a *Agent, spec *action.Spec, engine string, sessions []SessionInfo) (rank int, reason string) {
	rank = 2
	if a.ReportedInventory() {
		rank = 1
		if err := a.Offers(spec, engine); err != nil {
			return rank, fault.Message(err)
		}
	}
	if len(sessions) == 0 {
		return rank, "agent " + a.Name + " has no session"
	}
	states, responds := false, false
	for _, s := range sessions {
		contract := slices.Contains(s.RetryEngines, engine)
		states = states || contract
		responds = responds || !s.Silent && (contract || !spec.RetryFamily)
		if rank < 2 && s.Transport == agent.WebSocket && (contract || !spec.RetryFamily) {
			rank = 0
		}
	}
	switch {
	case spec.RetryFamily && !states:
		return rank, "no session of agent " + a.Name + " states the retry contract of " + engine
	case rank == 2 && spec.Capability == "" && !states:
		// Nothing tells that it runs the engine at all.
		return rank, "agent " + a.Name + " reports no engines"
	case !responds:
		return 3, ""
	}
	return rank, ""
}

// AdmitRetry applies the checks of agents E.5 for a retry that gives no arguments: of the engine alone when a is
// nil, of the agent's reported inventory besides.
func AdmitRetry(a *Agent, engine string) error {
	spec, _ := action.Lookup("retry_task")
	if !published.IsName(engine) {
		return fault.Field("filter.engine", "must be %s", published.NameRule)
	}
	if a != nil {
		if err := a.Offers(spec, engine); err != nil {
			return err
		}
	}
	if e := published.Of(engine); !e.RetriesInBulk() {
		return fault.New(fault.Conflict, "%s", e.RetryAdvice()).With("error", "override_arguments_required").With("engine", engine)
	}
	return nil
}
