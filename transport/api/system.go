package api

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/transport/api/shape"
)

func systemRoutes() []route {
	return []route{
		{method: "GET", path: "/whoami", where: anywhere, role: access.Viewer, handle: (*API).whoami,
			doc: doc{group: groupSystem, answer: "200 `{principal, kind: local|api_key, name, role, scopes, project_id}`"}},
		{method: "GET", path: "/address", where: anywhere, role: access.Viewer, handle: (*API).address,
			doc: doc{group: groupSystem, answer: "200 `{url, is_public}`: `server.public_url`, or else the address of the main listener. " +
				"With `server.tls = \"internal\"` also `authority: {pem, sha256, names, url, trust_dir?}`"}},
		{method: "GET", path: "/status", where: everywhere, resource: "home", role: access.Viewer, handle: (*API).status,
			doc: doc{group: groupSystem, answer: "200 `{version, started_at, epoch, store: {path, size_bytes, wal_bytes, " +
				"disk_bytes, disk_free_bytes, schema_version}, sessions: {ws, longpoll}, agents: {online, total}, commands: {pending, dispatched}, rooms: " +
				"{agents: {connected, total}, rooms, attached: {transport: number}, detached, media_bytes}, degraded: [reasons], " +
				"certificates?: [{source, names, expires_at, trouble?}], " +
				"backup: {every_seconds, last_at, next_at, drilled_at} or null without a schedule, " +
				"attention, attention_truncated}`; the last two are the answer of `GET /attention`"}},
		{method: "GET", path: "/attention", where: anywhere, role: access.Viewer, handle: (*API).listAttention,
			doc: doc{group: groupSystem, query: "`project`: a slug, for only what concerns that project",
				answer: "200 `{items: [{trigger, id, name, title, next, key, level, project, of, room_id, detail, count, since, last_at, " +
					"until}], truncated}`: [what needs a person](attention.md), as far as the caller may read it"}},
		{method: "GET", path: "/projects/{slug}/resolve", where: inProject, role: access.Viewer, handle: (*API).resolve,
			doc: doc{group: groupSystem, query: "`kind` agent, command, failure, schedule, fire or apikey; `prefix`: at least " +
				"4 hex digits of the id, " +
				"hyphens ignored, or the whole name of an agent or a schedule. Needs the right to read that kind",
				answer: "200 `{ids}`, at most 10"}},
		{method: "POST", path: "/backup", where: everywhere, resource: "home", write: true, role: access.Admin, local: true,
			handle: (*API).backup,
			doc: doc{group: groupSystem, body: "`path` of the copy on the server's machine: absolute, in a directory that is " +
				"there",
				answer: "200 `{path, size_bytes, seconds}`; 409 when there is such a file; 503 when the copy failed (nothing is " +
					"left of it) or other upkeep is at work"}},
		{method: "POST", path: "/db/check", where: everywhere, resource: "home", write: true, role: access.Admin, local: true,
			handle: (*API).checkDatabase,
			doc: doc{group: groupSystem, query: "`quick=true` leaves out the comparison of indexes with tables",
				answer: "200 `{ok, quick, schema_version, seconds, problems}`"}},
		{method: "POST", path: "/db/vacuum", where: everywhere, resource: "home", write: true, role: access.Admin, local: true,
			handle: (*API).vacuumDatabase,
			doc:    doc{group: groupSystem, answer: "200 `{bytes_before, bytes_after, seconds}`"}},
	}
}

func (a *API) whoami(w http.ResponseWriter, c *call) error {
	return reply(w, c, http.StatusOK, shape.Who{Principal: c.who.ID, Kind: c.who.Kind, Name: c.who.Name,
		Role: string(c.who.Role), Scopes: texts(c.who.Scopes), ProjectID: c.who.ProjectID})
}

func (a *API) status(w http.ResponseWriter, c *call) error {
	s, err := a.System.Status(c.Context())
	if err != nil {
		return err
	}
	agents, err := a.Directory.CountAgents(c.Context())
	if err != nil {
		return err
	}
	open, err := a.Commands.Counts(c.Context())
	if err != nil {
		return err
	}
	concerns, err := a.concerns(c, "")
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.Status{Version: s.Version, StartedAt: shape.Time(s.StartedAt), Epoch: a.opts.Epoch,
		Store: shape.StoreStatus{Path: s.StorePath, SizeBytes: s.StoreBytes, WALBytes: s.WALBytes, SchemaVersion: s.SchemaVersion,
			DiskBytes: s.DiskBytes, DiskFreeBytes: s.DiskFreeBytes},
		Sessions: shape.SessionCounts{WS: s.WebSockets, LongPoll: s.LongPolls}, Agents: shape.AgentCounts{Online: agents.Online, Total: agents.Total},
		Commands: shape.CommandCounts{Pending: open.Pending, Dispatched: open.Dispatched}, Rooms: a.roomsOf(s), Degraded: texts(s.Degraded),
		Backup:       backupStatusOf(s.Backup),
		Certificates: s.Certificates,
		Attention:    concerns.Items, MoreAttention: concerns.Truncated})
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

// maxPrefix is the longest text that is resolved: an agent's name.
const maxPrefix = 200

// resolve turns the beginning of an id, or an agent's name, into ids. Which right it needs depends on the kind.
func (a *API) resolve(w http.ResponseWriter, c *call) error {
	kind, prefix, err := c.toResolve()
	if err != nil {
		return err
	}
	ids, err := a.resolveKind(c, kind, prefix)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.Resolved{IDs: uuid.UUIDs(ids).Strings()})
}

// toResolve reads what is to be resolved, and checks the right to read that kind.
func (c *call) toResolve() (kind, prefix string, err error) {
	q := c.query()
	kind, prefix = q.oneOf("kind", "agent", "command", "failure", "schedule", "fire", "apikey"), q.text("prefix", maxPrefix)
	for _, name := range []string{"kind", "prefix"} {
		if !q.values.Has(name) {
			q.bad(name, "is required")
		}
	}
	if err := q.err(); err != nil {
		return "", "", err
	}
	resource, role := kind+"s", access.Viewer
	switch kind {
	case "fire":
		resource = "schedules"
	case "apikey":
		resource, role = "auth", access.Admin
	}
	return kind, prefix, c.mayHere(resource, false, role)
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
