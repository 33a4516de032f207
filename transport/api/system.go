package api

import (
	"cmp"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func systemRoutes() []route {
	return section{title: "Server", readers: access.Viewer}.of(
		route{at: "GET /whoami", id: "whoami", op: noInput[shape.Who]((*API).whoami), where: anywhere,
			about: "Get the caller's identity and permissions."},
		route{at: "GET /address", id: "getAddress", op: noInput[shape.Address]((*API).address), where: anywhere,
			about: "Get the server's URL. It is `server.public_url`, or else the address of the main listener."},
		route{at: "GET /status", id: "getStatus", op: noInput[shape.Status]((*API).status), where: everywhere, resource: "home",
			about: "Get the server's status. `attention`, `attention_truncated`, `outages_truncated`, `failure_groups`, `watched` and " +
				"`not_watched` are the response of `GET /attention`; `projects` is from `GET /summary`."},
		route{at: "GET /attention", id: "listAttention", op: withQuery[shape.AttentionQuery, shape.Attention]((*API).listAttention),
			where: anywhere, about: "List what needs attention. It has the [problems](monitoring.md#see-what-needs-attention) that the caller may read: outages, most " +
				"severe first, then failure groups by weight."},
		route{at: "GET /summary", id: "getSummary", op: withQuery[shape.SummaryQuery, shape.Summary]((*API).getSummary), where: anywhere,
			about: "Count workers, queues, failure groups, rooms and daemons. What the caller may not read is null."},
		route{at: "GET /projects/{slug}/resolve", id: "resolveID", op: withQuery[shape.ResolveQuery, shape.Resolved]((*API).resolve),
			about: "Find up to 10 ids by prefix or name. `prefix` is at least 4 hex digits of an id, ignoring hyphens, or the full name " +
				"of an agent or a schedule. Needs the permission to read that `kind`."},
	)
}

func (a *API) whoami(c *call) (shape.Who, error) {
	return shape.Who{Principal: c.who.ID, Kind: c.who.Kind, Name: c.who.Name,
		Role: string(c.who.Role), Scopes: texts(c.who.Scopes), ProjectID: c.who.ProjectID}, nil
}

func (a *API) status(c *call) (out shape.Status, err error) {
	s, err := a.System.Status(c.Context())
	if err != nil {
		return out, err
	}
	agents, err := a.Directory.CountAgents(c.Context())
	if err != nil {
		return out, err
	}
	open, err := a.Commands.Counts(c.Context())
	if err != nil {
		return out, err
	}
	recovery, err := a.RecoveryStatus(c.Context())
	if err != nil {
		return out, err
	}
	concerns, err := a.listAttention(c, shape.AttentionQuery{})
	if err != nil {
		return out, err
	}
	summary, err := a.getSummary(c, shape.SummaryQuery{})
	if err != nil {
		return out, err
	}
	return shape.Status{Version: s.Version, StartedAt: shape.Time(s.StartedAt), Epoch: a.opts.Epoch, Rehearsal: a.opts.Rehearsal,
		Store: shape.StoreStatus{Path: s.StorePath, SizeBytes: s.StoreBytes, WALBytes: s.WALBytes, SchemaVersion: s.SchemaVersion,
			DiskBytes: s.DiskBytes, DiskFreeBytes: s.DiskFreeBytes},
		Sessions: shape.SessionCounts{WS: s.WebSockets, LongPoll: s.LongPolls}, Agents: shape.AgentCounts{Online: agents.Online, Total: agents.Total},
		Commands: shape.CommandCounts{Pending: open.Pending, Dispatched: open.Dispatched}, Rooms: a.roomsOf(s), Degraded: texts(s.Degraded),
		Backup:       backupStatusOf(s.Backup),
		Offsite:      offsiteStatusOf(a.Offsite.Status()),
		Disk:         diskOf(s.Capacity),
		Certificates: s.Certificates,
		Attention:    concerns.Items, MoreAttention: concerns.Truncated, MoreOutages: concerns.MoreOutages, Failures: concerns.Failures,
		Watched: concerns.Watched, NotWatched: concerns.NotWatched,
		Projects: summary.Projects, Recovery: recovery}, nil
}

func (a *API) roomsOf(s Status) *shape.RoomCounts {
	lines := a.Rooms.Connections.Counts()
	out := &shape.RoomCounts{Agents: shape.RoomAgentCounts{Connected: lines.Agents, Total: s.RoomAgents}, Rooms: s.Rooms, Attached: map[string]int{},
		MediaBytes: s.MediaBytes}
	for over, n := range lines.Attached {
		out.Attached[string(over)] = n
	}
	for _, n := range lines.Detached {
		out.Detached += n
	}
	return out
}

// resolve turns the beginning of an id, or an agent's name, into ids. Which right it needs depends on the kind.
func (a *API) resolve(c *call, q shape.ResolveQuery) (shape.Resolved, error) {
	if err := c.mayResolve(q.Kind); err != nil {
		return shape.Resolved{}, err
	}
	ids, err := a.resolveKind(c, q.Kind, q.Prefix)
	return shape.Resolved{IDs: uuid.UUIDs(ids).Strings()}, err
}

// resolveRefusal is the error that resolve would return in a project that exists.
func (c *call) resolveRefusal() error {
	var q shape.ResolveQuery
	found := checks{Result: bind.Query(c.URL.Query(), &q), part: inQuery}
	return cmp.Or(found.err(), c.mayResolve(q.Kind))
}

func (c *call) mayResolve(kind string) error {
	resource, role := kind+"s", access.Viewer
	switch kind {
	case "fire":
		resource = "schedules"
	case "apikey":
		resource, role = "auth", access.Admin
	}
	return c.mayHere(resource, false, role)
}

func (a *API) resolveKind(c *call, kind, prefix string) ([]uuid.UUID, error) {
	switch kind {
	case "agent":
		return a.Directory.ResolveAgents(c.Context(), c.project.No, prefix)
	case "command":
		return a.Commands.Resolve(c.Context(), c.project.No, prefix)
	case "schedule":
		return a.Schedules.Resolve(c.Context(), c.project.No, prefix)
	case "failure":
		return a.Failures.Resolve(c.Context(), c.project.No, prefix)
	case "fire":
		return a.Fires.Resolve(c.Context(), c.project.No, prefix)
	default:
		return a.Access.ResolveAPIKeys(c.Context(), c.who, prefix)
	}
}
