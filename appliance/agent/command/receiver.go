package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// receiver finds who is to carry out a request: the agent that it names, else the server, else the one agent that fits. An exact retry
// is the server's in any case.
func (c *Commands) receiver(tx store.Reader, projectNo int64, d *draft) (Agent, error) {
	if d.spec.Name == "retry_task" && action.Engine(d.doc.Root()) == engine.Celery {
		switch terms, err := d.chooseMethod(tx, projectNo); {
		case err != nil:
			return Agent{}, err
		case d.exact, terms.IsControlled && !terms.HasAgent: // the refusal must wait for the idempotency key
			return SelectServer(tx, projectNo)
		case !terms.HasAgent && d.req.AgentID == uuid.Nil:
			return Agent{}, d.refusal
		}
	}
	if d.req.AgentID != uuid.Nil {
		named, err := SelectAgent(tx, projectNo, d.req.AgentID)
		if err == nil && !named.IsServer && named.RevokedAt != nil {
			err = fault.New(fault.NotFound, "agent not found")
		}
		if err != nil || !named.IsServer {
			return named, fault.Named(err, "agent")
		}
	}
	server, serves, err := c.serverFor(tx, projectNo, d.spec.Name)
	if serves {
		serves, err = d.isForCelery(tx, projectNo)
	}
	if err != nil || serves {
		return server, err
	}
	return d.onlyAgent(tx, projectNo)
}

// isForCelery also holds for a worker or queue that no other engine is known to have.
func (d *draft) isForCelery(tx store.Reader, projectNo int64) (bool, error) {
	if named := action.Engine(d.doc.Root()); named != "" || d.targetID == nil {
		return named == engine.Celery, nil
	}
	engines, err := enginesOfTarget(tx, projectNo, d.spec.TargetType, *d.targetID)
	return !slices.ContainsFunc(engines, func(e string) bool { return e != engine.Celery }), err
}

// onlyAgent never picks one of several equal agents, because they may use different brokers.
func (d *draft) onlyAgent(tx store.Reader, projectNo int64) (Agent, error) {
	agents, err := selectAgents(tx, projectNo)
	if err != nil {
		return Agent{}, err
	}
	if len(agents) == 0 {
		return Agent{}, fault.New(fault.NotFound, "the project has no agent to carry out %s: create one with `signalbox agents create NAME`, "+
			"or let the server control Celery with `signalbox brokers set --control`", d.spec.Name).With("error", NoReceiver)
	}
	fitting, err := d.fitting(tx, projectNo, agents)
	if err != nil || len(fitting) == 1 {
		return append(fitting, Agent{})[0], err
	}
	names := make([]string, len(agents))
	for i, a := range agents {
		names[i] = fmt.Sprintf("%s (%s)", a.Name, a.State)
	}
	return Agent{}, fault.Field("agent_id", "is required (--agent), because the project has %d agents: %s", len(agents), strings.Join(names, ", "))
}

// NoReceiver is the detail "error" of a command that neither an agent nor the server can carry out.
const NoReceiver = "no_receiver"

// fitting narrows the agents for a command about one task: the one that reported it comes first, and online ones before the others.
func (d *draft) fitting(tx store.Reader, projectNo int64, agents []Agent) ([]Agent, error) {
	if len(agents) == 1 || d.spec.TargetField != "task" && d.spec.Name != "submit_task" {
		return agents, nil
	}
	named := action.Engine(d.doc.Root())
	witness, err := task.Witness(tx, projectNo, named, stringOf(d.doc.Root().Get("task_id")))
	reported := func(a Agent) bool { return a.No == witness.AgentNo }
	able := func(a Agent) bool { return a.offers(d.spec, named) == nil }
	for _, mustBeOnline := range []bool{true, false} {
		for _, fits := range []func(Agent) bool{reported, able} {
			found := slices.DeleteFunc(slices.Clone(agents), func(a Agent) bool { return !fits(a) || mustBeOnline && a.State != agent.Online })
			if len(found) > 0 {
				return found, err
			}
		}
	}
	return agents, err
}
