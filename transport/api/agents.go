package api

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/shape"
)

func agentRoutes() []route {
	return []route{
		{method: "GET", path: "/projects/{slug}/agents", resource: "agents", role: access.Viewer, handle: (*API).listAgents,
			doc: doc{group: groupAgents, query: "`include_revoked=true`", answer: "200 array of Agent"}},
		{method: "POST", path: "/projects/{slug}/agents", resource: "agents", write: true, role: access.Admin,
			handle: (*API).mintAgent,
			doc: doc{group: groupAgents, body: "`name`", answer: "201 `{agent, token, hmac_secret}`; the token is shown this " +
				"once; 409 for a taken name"}},
		{method: "GET", path: "/projects/{slug}/agents/{id}", resource: "agents", role: access.Viewer, handle: (*API).getAgent,
			doc: doc{group: groupAgents, answer: "200 Agent and `sessions` (live), `workers` (AgentWorker), " +
				"`runtime_features`, `telemetry_loss` (what it says it lost: `buffer_id`, `runtime_id`, `first_at`, " +
				"`updated_at`, `figures`), `declared_engines`, `notes` (sentences on why it is refused, and why fires are not routed to it), " +
				"`refusals` (those on why it is refused)"}},
		{method: "DELETE", path: "/projects/{slug}/agents/{id}", resource: "agents", write: true, role: access.Admin,
			handle: (*API).revokeAgent,
			doc:    doc{group: groupAgents, answer: "204 revoked, also when repeated"}},
		{method: "POST", path: "/projects/{slug}/agents/{id}/hmac-secret", resource: "agents", write: true, role: access.Admin,
			handle: (*API).agentSecret,
			doc: doc{group: groupAgents, answer: "200 `{agent_id, hmac_secret}`, the signing secret under the present master " +
				"secret; audited"}},
		{method: "GET", path: "/projects/{slug}/agents/{id}/health", resource: "agents", role: access.Viewer,
			handle: (*API).agentHealth,
			doc: doc{group: groupAgents, answer: "200 array of the latest 100 `{captured_at, received_at, payload}`, newest " +
				"first"}},
		{method: "GET", path: "/projects/{slug}/agent-workers", resource: "agents", role: access.Viewer,
			handle: (*API).listSlots,
			doc:    doc{group: groupAgents, answer: "200 array of AgentWorker"}},
	}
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

func (a *API) listAgents(w http.ResponseWriter, c *call) error {
	q := c.query()
	revoked := q.flag("include_revoked", false)
	if err := q.err(); err != nil {
		return err
	}
	agents, err := a.Directory.ListAgents(c.Context(), c.project.No, revoked)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(agents, a.showAgent))
}

func (a *API) mintAgent(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	name := b.required("name")
	if err := b.err(); err != nil {
		return err
	}
	m, err := a.Directory.MintAgent(c.Context(), c.who, c.project.Slug, name)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, shape.MintedAgent{Agent: a.showAgent(&m.Agent), Token: m.Token.Reveal(), HMACSecret: m.HMACSecret.Reveal()})
}

func (a *API) revokeAgent(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	if err := a.Directory.RevokeAgent(c.Context(), c.who, c.project.Slug, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *API) agentSecret(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	text, err := a.Directory.AgentSecret(c.Context(), c.who, c.project.Slug, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.AgentSecret{AgentID: id, HMACSecret: text.Reveal()})
}

func showLoss(l *agent.AgentLoss) shape.TelemetryLoss {
	return shape.TelemetryLoss{BufferID: l.BufferID, RuntimeID: l.RuntimeID, FirstAt: shape.Time(l.FirstAt), UpdatedAt: shape.Time(l.UpdatedAt),
		Figures: l.Payload}
}

func showSession(s *command.SessionInfo) shape.Session {
	out := shape.Session{Transport: string(s.Transport), SessionID: s.Session, WorkerID: optional.Of(s.Worker),
		WorkerRole: optional.Of(s.WorkerRole), RemoteAddr: s.Remote, ConnectedAt: shape.Time(s.ConnectedAt)}
	if !s.LastFrameAt.IsZero() {
		out.LastFrameAt = maybe(&s.LastFrameAt)
	}
	return out
}

func showSlot(s *agent.AgentWorker) shape.WorkerSlot {
	return shape.WorkerSlot{ID: s.ID.String(), AgentID: s.AgentID.String(), ProjectID: s.ProjectID.String(),
		WorkerID: s.WorkerID, Role: s.Role, Framework: s.Framework, PID: s.PID, StartedAt: maybe(s.StartedAt),
		State: string(s.State), LastSeenAt: shape.Time(s.LastSeenAt), LastConnectAt: shape.Time(s.LastConnectAt),
		CreatedAt: shape.Time(s.CreatedAt), UpdatedAt: shape.Time(s.UpdatedAt)}
}

func (a *API) getAgent(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	g, err := a.Directory.GetAgent(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	slots, err := a.Directory.AgentWorkers(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	losses, err := a.Directory.AgentLosses(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	notes, declared, err := a.Fires.AgentNotes(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	sessions := a.Presence.Sessions(id)
	refusals := command.WhyRefused(a.Refused.Agents, id, g.Name, g.LastSeenAt, sessions)
	return reply(w, c, http.StatusOK, shape.AgentDetail{Agent: a.showAgent(&g), Sessions: each(sessions, showSession),
		Workers: each(slots, showSlot), RuntimeFeatures: texts(g.RuntimeFeatures), TelemetryLoss: each(losses, showLoss),
		DeclaredEngines: texts(declared.Engines), Notes: texts(append(refusals, notes...)), Refusals: texts(refusals)})
}

func showSample(s *agent.AgentSample) shape.AgentSample {
	return shape.AgentSample{CapturedAt: shape.Time(s.CapturedAt), ReceivedAt: shape.Time(s.ReceivedAt), Payload: raw(s.Payload)}
}

func (a *API) agentHealth(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	samples, err := a.Directory.AgentHealth(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(samples, showSample))
}

func (a *API) listSlots(w http.ResponseWriter, c *call) error {
	slots, err := a.Directory.AgentWorkers(c.Context(), c.project.No, uuid.Nil)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(slots, showSlot))
}
