package command

import (
	"slices"
	"strings"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Processes that share a token can run different engines, so a command goes only to a session that can carry it out. Retries are
// routed by the retry contract, and all other commands by their Need.

// Need is what a command asks of its receiver: an action, a space, and the engine or scheduler, which may be empty.
type Need string

func needFor(action, adapter string) Need { return Need(action + " " + adapter) }

func (n Need) adapter() string {
	_, adapter, _ := strings.Cut(string(n), " ")
	return adapter
}

// need is sqlNeed for a command in memory.
func (c *Command) need() Need {
	field := "engine"
	if slices.Contains(schedulerActions, c.Action) {
		field = "scheduler"
	}
	return needFor(c.Action, stringOf(Parsed(c.Payload).Get(field)))
}

var schedulerActions = func() (names []string) {
	for _, spec := range action.All() {
		if spec.ForScheduler {
			names = append(names, spec.Name)
		}
	}
	return names
}()

// Serves lists the needs that a process with this hello meets, by the rules of admission.
func Serves(hello agent.Inventory) []Need {
	needs := []Need{}
	process := Agent{Engines: hello.Engines, Schedulers: hello.Schedulers, Capabilities: hello.Capabilities}
	for _, spec := range action.All() {
		adapters := append([]string{""}, hello.Engines...)
		if spec.ForScheduler {
			adapters = hello.Schedulers
		}
		for _, adapter := range adapters {
			if !spec.RetryFamily && process.offers(&spec, adapter) == nil {
				needs = append(needs, needFor(spec.Name, adapter))
			}
		}
	}
	return needs
}

// takes reports whether the request covers the command; selectDeliverable asks the same of stored ones.
func (r *ClaimRequest) takes(cmd *Command) bool {
	if cmd.RetryEngine != "" {
		return slices.Contains(r.RetryEngines, cmd.RetryEngine)
	}
	need := cmd.need()
	return (r.Serves == nil || slices.Contains(r.Serves, need)) && !slices.Contains(r.leaves, need.adapter())
}

// enginesOfOthers lists the engines whose commands a long-poll session leaves to other sessions. It sends no hello, so the retry
// contracts that it states are the only evidence of its engines.
func enginesOfOthers(own []string, sessions []SessionInfo) (engines []string) {
	for _, s := range sessions {
		for _, engine := range s.RetryEngines {
			if len(own) > 0 && !slices.Contains(own, engine) {
				engines = append(engines, engine)
			}
		}
	}
	return engines
}

// route completes a session's request with what depends on the agent's other sessions.
func (c *Commands) route(p agent.Peer, r *ClaimRequest) {
	if p.Transport == agent.LongPoll && len(r.RetryEngines) > 0 {
		r.leaves = enginesOfOthers(r.RetryEngines, c.presence.Sessions(p.AgentID))
	}
}

// inferEngine takes the engine from the worker or queue that a request names, if the agent has several. Any process would
// otherwise do: an RQ worker would exit on the restart of a Celery worker.
func (d *draft) inferEngine(tx store.Reader, a *Agent) error {
	if len(a.Engines) < 2 || d.targetID == nil || action.Engine(d.doc.Root()) != "" {
		return nil
	}
	engines, err := enginesOfTarget(tx, a.ProjectNo, d.spec.TargetType, *d.targetID)
	engines = slices.DeleteFunc(engines, func(e string) bool { return !slices.Contains(a.Engines, e) })
	switch {
	case err != nil || len(engines) == 0:
		return err
	case len(engines) > 1:
		return fault.Field("engine", "is required, because %s each have a %s named %s", strings.Join(engines, " and "),
			d.spec.TargetType, *d.targetID)
	}
	d.engine = engines[0]
	return a.Offers(d.spec, d.engine)
}
