package api

import (
	"cmp"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/shape"
)

func agentRoutes() []route {
	const base = "/projects/{slug}/agents"
	return section{title: "Agents", resource: "agents", readers: access.Viewer, writers: access.Admin}.of(
		route{at: "GET " + base, id: "listAgents", op: withQuery[shape.AgentsQuery, []shape.Agent]((*API).listAgents), about: "List agents."},
		route{at: "POST " + base, id: "createAgent", op: withBody[shape.NewAgent, shape.MintedAgent]((*API).mintAgent),
			status: 201, lenient: true, about: "Create an agent. Its `token` is shown only once. 409 if the name is taken."},
		route{at: "GET " + base + "/{id:uuid}", id: "getAgent", op: noInput[shape.AgentDetail]((*API).getAgent),
			about: "Get an agent with its live sessions and processes."},
		route{at: "DELETE " + base + "/{id:uuid}", id: "revokeAgent", op: noInput[none]((*API).revokeAgent),
			about: "Revoke an agent. Idempotent."},
		route{at: "POST " + base + "/{id:uuid}/hmac-secret", id: "revealAgentSecret", op: noInput[shape.AgentSecret]((*API).agentSecret),
			about: "Get an agent's signing secret. It is derived from the current master secret. The request is audited."},
		route{at: "GET " + base + "/{id:uuid}/health", id: "getAgentHealth", op: noInput[[]shape.AgentSample]((*API).agentHealth),
			about: "List an agent's health samples, newest first.", cutAt: "100 samples"},
		route{at: "GET /projects/{slug}/agent-workers", id: "listAgentWorkers",
			op: withQuery[shape.SlotsQuery, written[[]shape.WorkerSlot]]((*API).listSlots), forms: []content{asJSON[shape.Page[shape.WorkerSlot]]()},
			about: "List the processes of all agents, those online first.", cutAt: "`limit` (default 1,000)" + aboutFleetPages},
	)
}

func (a *API) showAgent(g *agent.Agent) shape.Agent {
	out := shape.Agent{ID: g.ID.String(), ProjectID: g.ProjectID.String(), Name: g.Name, State: string(g.State),
		ProtocolVersion: g.ProtocolVersion, FrameworkAdapter: g.FrameworkAdapter, EngineAdapters: texts(g.EngineAdapters),
		SchedulerAdapters: texts(g.SchedulerAdapters), Capabilities: g.Capabilities, LastSeenAt: maybe(g.LastSeenAt),
		LastConnectAt: maybe(g.LastConnectAt), CreatedAt: shape.Time(g.CreatedAt), IsOutdated: g.IsOutdated(),
		HostName: hostName(g.Host), AgentVersion: optional.Of(g.AgentVersion),
		VersionStatus: optional.Of(g.VersionStatus(a.opts.KnownAgentVersion)), RevokedAt: maybe(g.RevokedAt)}
	if out.Capabilities == nil {
		out.Capabilities = map[string][]string{}
	}
	return out
}

// hostName is the name in the host object of a hello.
func hostName(host []byte) *string {
	doc, err := rawjson.Parse(host)
	if err != nil {
		return nil
	}
	defer doc.Release()
	if doc.Root().Kind() != rawjson.Object {
		return nil
	}
	name, ok := doc.Root().Get("name").Str()
	if !ok {
		return nil
	}
	return &name
}

func (a *API) listAgents(c *call, q shape.AgentsQuery) ([]shape.Agent, error) {
	agents, err := a.Directory.ListAgents(c.Context(), c.project.No, q.IncludeRevoked)
	return each(agents, a.showAgent), err
}

func (a *API) mintAgent(c *call, in shape.NewAgent) (shape.MintedAgent, error) {
	m, err := a.Directory.MintAgent(c.Context(), c.who, c.project.Slug, in.Name)
	return shape.MintedAgent{Agent: a.showAgent(&m.Agent), Token: m.Token.Reveal(), HMACSecret: m.HMACSecret.Reveal()}, err
}

func (a *API) revokeAgent(c *call) (none, error) {
	return none{}, a.Directory.RevokeAgent(c.Context(), c.who, c.project.Slug, c.id("id"))
}

func (a *API) agentSecret(c *call) (shape.AgentSecret, error) {
	text, err := a.Directory.AgentSecret(c.Context(), c.who, c.project.Slug, c.id("id"))
	return shape.AgentSecret{AgentID: c.id("id"), HMACSecret: text.Reveal()}, err
}

func showLoss(l *agent.AgentLoss) shape.TelemetryLoss {
	return shape.TelemetryLoss{BufferID: l.BufferID, RuntimeID: l.RuntimeID, FirstAt: shape.Time(l.FirstAt), UpdatedAt: shape.Time(l.UpdatedAt),
		Figures: l.Payload}
}

func showSession(s *command.SessionInfo) shape.Session {
	return shape.Session{Transport: string(s.Transport), SessionID: s.Session, WorkerID: optional.Of(s.Worker),
		WorkerRole: optional.Of(s.WorkerRole), RemoteAddr: s.Remote, ConnectedAt: shape.Time(s.ConnectedAt), LastFrameAt: instant(s.LastFrameAt)}
}

func showSlot(s *agent.AgentWorker) shape.WorkerSlot {
	return shape.WorkerSlot{ID: s.ID.String(), AgentID: s.AgentID.String(), ProjectID: s.ProjectID.String(),
		WorkerID: s.WorkerID, Role: s.Role, Framework: s.Framework, PID: s.PID, StartedAt: maybe(s.StartedAt),
		State: string(s.State), LastSeenAt: shape.Time(s.LastSeenAt), LastConnectAt: shape.Time(s.LastConnectAt),
		CreatedAt: shape.Time(s.CreatedAt), UpdatedAt: shape.Time(s.UpdatedAt)}
}

func (a *API) getAgent(c *call) (out shape.AgentDetail, err error) {
	id := c.id("id")
	g, err := a.Directory.GetAgent(c.Context(), c.project.No, id)
	if err != nil {
		return out, err
	}
	slots, err := a.Directory.AgentWorkers(c.Context(), c.project.No, id, agent.SlotKey{}, maxSlots+1)
	if err != nil {
		return out, err
	}
	losses, err := a.Directory.AgentLosses(c.Context(), c.project.No, id, shape.MaxTelemetryLosses+1)
	if err != nil {
		return out, err
	}
	notes, declared, err := a.Fires.AgentNotes(c.Context(), c.project.No, id)
	if err != nil {
		return out, err
	}
	misplaced, err := a.Commands.MisplacedNotes(c.Context(), c.project.No, id)
	if err != nil {
		return out, err
	}
	notes = append(misplaced, notes...)
	sessions := a.Presence.Sessions(id)
	refusals := command.WhyRefused(a.Refused.Agents, id, g.Name, g.LastSeenAt, sessions)
	return shape.AgentDetail{Agent: a.showAgent(&g), Sessions: each(sessions, showSession),
		Workers: each(slots[:min(len(slots), maxSlots)], showSlot), MoreWorkers: len(slots) > maxSlots, RuntimeFeatures: texts(g.RuntimeFeatures),
		TelemetryLoss:     each(losses[:min(len(losses), shape.MaxTelemetryLosses)], showLoss),
		MoreTelemetryLoss: len(losses) > shape.MaxTelemetryLosses && losses[shape.MaxTelemetryLosses].Any,
		DeclaredEngines:   texts(declared.Engines), Notes: texts(append(refusals, notes...)), Refusals: texts(refusals)}, nil
}

func showSample(s *agent.AgentSample) shape.AgentSample {
	return shape.AgentSample{CapturedAt: shape.Time(s.CapturedAt), ReceivedAt: shape.Time(s.ReceivedAt), Payload: raw(s.Payload)}
}

func (a *API) agentHealth(c *call) ([]shape.AgentSample, error) {
	const limit = 100
	samples, err := a.Directory.AgentHealth(c.Context(), c.project.No, c.id("id"), limit+1)
	return each(cutTo(c, samples, limit), showSample), err
}

// maxSlots is the length of a list of worker slots that is not asked for in pages.
const maxSlots = 1000

func (a *API) listSlots(c *call, q shape.SlotsQuery) (out written[[]shape.WorkerSlot], err error) {
	limit := cmp.Or(q.Limit, maxSlots)
	if q.Paged {
		limit = a.pageOf(q.PageQuery).Limit
	}
	rows, next, err := readAfter(c, q.Cursor, limit, func(after agent.SlotKey, limit int) ([]agent.AgentWorker, error) {
		return a.Directory.AgentWorkers(c.Context(), c.project.No, uuid.Nil, after, limit)
	}, (*agent.AgentWorker).Key)
	if err != nil {
		return out, err
	}
	if items := each(rows, showSlot); q.Paged {
		c.respond(shape.Page[shape.WorkerSlot]{Items: items, NextCursor: next})
	} else {
		c.respond(items)
	}
	return out, nil
}
