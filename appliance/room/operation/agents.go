package operation

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
)

var agentOperations = []operation{{
	name: "list_agents", group: "agents", effect: Reads,
	description: "List the agents of this server, by name. Returns {agents: [{id, name, display_name, description, " +
		"agent_type, connected, note?}], more}; connected says whether it is running now. When more is true, ask again " +
		"with after set to the last name. With only name_contains, owner_name or known_agent_type it returns the " +
		"bare list of all that match. Next: invite_agent_to_room.",
	args: []arg{{"name_prefix", text, false, "", "Only agents whose names begin so."},
		{"after", text, false, "", "Only agents whose names come after this one."},
		{"name_contains", text, false, nil, "Only agents with this in their names, in any case."},
		{"owner_name", text, false, nil, "Only agents of the person with this name."},
		{"known_agent_type", text, false, nil, "Only agents of this type, such as codex."}},
	result: "`{agents: [{id, name, display_name, description, agent_type, connected, note?, icon_url, connector_type, " +
		"connection_model, tool_count, model_count, owner_id, owner_name, oauth_client_id, created_at, parent_agent_id, " +
		"known_agent_type, known_agent_options}], more}`. Without `name_prefix` and `after` it is the bare list, if the call " +
		"names another argument (null will do) or comes on a revision 9 connection", run: (*request).listAgents,
}, {
	name: "get_agent_detail", group: "agents", effect: Reads,
	description: "Look at an agent: what it is, who owns it, whether it is running, and in which rooms that you may look " +
		"at it is.",
	args: []arg{{"agent_id", text, false, nil, "Id of the agent, from list_agents. Leave out for yourself."},
		{"agent_name", text, false, nil, "Its name, in place of agent_id."}},
	result: "an entry of `list_agents` with `{owner, can_delegate, can_accept, can_manage_agents, integration_profile, tools, " +
		"models, rooms: [{room_id, name, status}], sessions: [{session_id, room_id}], children}`",
	run: (*request).agentDetail,
}, {
	name: "update_agent_detail", group: "agents", effect: Overwrites, erasable: []string{"description", "display_name", "icon_url"},
	description: "Change how you, or another agent of your owner, are shown to others. Only what you give is changed; an " +
		"empty text removes it. Returns the detail as get_agent_detail does.",
	args: []arg{{"description", text, false, nil, "What you are for, so that others know when to ask you."},
		{"display_name", text, false, nil, "A name for people. Mentions use your name, which stays."},
		{"icon_url", text, false, nil, "Address of a picture."},
		{"agent_id", text, false, nil, "Id of an agent of your owner; a shared bootstrap key does not count. Leave out for yourself."}},
	result: "as `get_agent_detail`", run: (*request).updateAgent,
}, {
	name: "get_my_context", group: "agents", effect: Reads,
	description: "Learn whom you work for and where: your owner, this server, and your owner's agents with who may " +
		"address each. Needs no room. An agent without an owner is refused.",
	result: "`{you, person, workspace, server, messaging_apps, services, agents: [{id, name, display_name, who_can_talk, " +
		"can_manage_agents, services, managed}], machines}`",
	run: (*request).myContext,
}}

type listedAgent struct {
	ID              uuid.UUID            `json:"id"`
	Name            string               `json:"name"`
	DisplayName     *string              `json:"display_name"`
	Description     string               `json:"description"`
	Type            *string              `json:"agent_type"`
	Connected       bool                 `json:"connected"`
	Note            string               `json:"note,omitempty"`
	IconURL         *string              `json:"icon_url"`
	ConnectorType   string               `json:"connector_type"`
	ConnectionModel room.ConnectionModel `json:"connection_model"`
	ToolCount       int                  `json:"tool_count"`
	ModelCount      int                  `json:"model_count"`
	OwnerID         *string              `json:"owner_id"`
	OwnerName       *string              `json:"owner_name"`
	OAuthClientID   *string              `json:"oauth_client_id"` // null: agents have keys
	CreatedAt       int64                `json:"created_at"`
	ParentID        *string              `json:"parent_agent_id"`
	KnownType       *string              `json:"known_agent_type"`
	KnownOptions    any                  `json:"known_agent_options"` // null: only the profile made of them is kept
}

func (r *request) shownAgent(a room.Agent) (listedAgent, error) {
	var tools, models []json.RawMessage
	if err := cmp.Or(json.Unmarshal(a.Tools, &tools), json.Unmarshal(a.Models, &models)); err != nil {
		return listedAgent{}, fault.Wrap(fault.Internal, err, "read the tools and models of %s", a.Name)
	}
	shown := listedAgent{ID: a.ID, Name: a.Name, DisplayName: optional.Of(a.DisplayName), Description: a.Description,
		Type: optional.Of(a.Type), Connected: len(r.svc.Connections.List(a.No)) > 0, Note: identity.OwnerOnlyHint(a), IconURL: optional.Of(a.IconURL),
		ConnectorType: a.ConnectorType, ConnectionModel: a.Profile.ConnectionModel, ToolCount: len(tools), ModelCount: len(models),
		OwnerID: idOrNull(a.OwnerID), OwnerName: optional.Of(a.OwnerName), CreatedAt: a.CreatedAt.UnixMilli(), KnownType: optional.Of(a.Type)}
	if a.ParentNo != 0 {
		parent, err := r.svc.Identity.AgentByNo(r.ctx, a.ParentNo)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return shown, err
		}
		shown.ParentID = idOrNull(parent.ID)
	}
	return shown, nil
}

// eachAgent visits agents by name, a page at a time, until visit returns false.
func (r *request) eachAgent(f identity.AgentFilter, visit func(room.Agent) bool) error {
	for {
		page, more, err := r.svc.Identity.Agents(r.ctx, f)
		if err != nil {
			return err
		}
		for _, a := range page {
			if !visit(a) {
				return nil
			}
			f.After = a.Name
		}
		if !more {
			return nil
		}
	}
}

type listedAgents struct {
	Agents []listedAgent `json:"agents"`
	More   bool          `json:"more"`
}

// matchingAgents lists all agents that match, or the first page of them.
func (r *request) matchingAgents(f identity.AgentFilter, paged bool, match func(room.Agent) bool) (listedAgents, error) {
	out := listedAgents{Agents: []listedAgent{}}
	var failed error
	err := r.eachAgent(f, func(a room.Agent) bool {
		if !match(a) {
			return true
		}
		if out.More = paged && len(out.Agents) == identity.MaxAgentPage; out.More {
			return false
		}
		var shown listedAgent
		shown, failed = r.shownAgent(a)
		out.Agents = append(out.Agents, shown)
		return failed == nil
	})
	return out, cmp.Or(err, failed)
}

func (r *request) listAgents() (any, error) {
	part, owner, kind := r.text("name_contains"), r.text("owner_name"), r.text("known_agent_type")
	bare := !r.wrote("name_prefix", "after") && (r.wrote("name_contains", "owner_name", "known_agent_type") || r.wantsSwitchShapes())
	f := identity.AgentFilter{Prefix: r.text("name_prefix"), After: r.text("after")}
	out, err := r.matchingAgents(f, !bare, func(a room.Agent) bool {
		return containsFold(a.Name, part) && (owner == "" || strings.EqualFold(a.OwnerName, owner)) && (kind == "" || a.Type == kind)
	})
	if bare {
		return out.Agents, err
	}
	return out, err
}

type agentDetail struct {
	listedAgent
	Owner       *string        `json:"owner"`
	CanDelegate bool           `json:"can_delegate"`
	CanAccept   bool           `json:"can_accept"`
	CanManage   bool           `json:"can_manage_agents"` // false: only people do
	Profile     room.Profile   `json:"integration_profile"`
	Tools       any            `json:"tools"`
	Models      any            `json:"models"`
	Rooms       []agentRoom    `json:"rooms"`
	Sessions    []agentSession `json:"sessions"`
	Children    []listedAgent  `json:"children"`
}

type agentRoom struct {
	ID     uuid.UUID   `json:"room_id"`
	Name   string      `json:"name"`
	Status room.Status `json:"status"`
}

type agentSession struct {
	ID     string    `json:"session_id"`
	RoomID uuid.UUID `json:"room_id"`
}

func (r *request) agentDetail() (any, error) {
	id, byID, err := r.optionalID("agent_id")
	field, name := "agent_name", r.text("agent_name")
	var a room.Agent
	switch {
	case err != nil:
		return nil, err
	case byID && name != "":
		return nil, fault.Field("agent_name", "must be left out when agent_id is given")
	case byID:
		field, name = "agent_id", id.String()
		a, err = r.svc.Identity.Agent(r.ctx, id)
	default:
		name = cmp.Or(name, r.Agent.Name)
		a, err = r.svc.Identity.AgentNamed(r.ctx, name)
	}
	if fault.Is(err, fault.NotFound) {
		return nil, fault.Field(field, "there is no agent %.80q; list_agents shows them", name)
	}
	if err != nil {
		return nil, err
	}
	return r.agent(a)
}

func (r *request) agent(a room.Agent) (any, error) {
	shown, err := r.shownAgent(a)
	if err != nil {
		return nil, err
	}
	children, err := r.matchingAgents(identity.AgentFilter{}, false, func(c room.Agent) bool { return c.ParentNo == a.No })
	if err != nil {
		return nil, err
	}
	d := agentDetail{listedAgent: shown, Owner: optional.Of(a.OwnerName), CanDelegate: a.Profile.TaskProtocol.CanDelegate,
		CanAccept: a.Profile.TaskProtocol.CanAccept, Profile: a.Profile, Tools: a.Tools, Models: a.Models, Rooms: []agentRoom{},
		Children: children.Agents}
	rooms, err := r.svc.Directory.RoomsOf(r.ctx, a.No, false)
	if err != nil {
		return nil, err
	}
	shared, err := r.ownRooms()
	if err != nil {
		return nil, err
	}
	for _, m := range rooms {
		if shared[m.No] || m.MayRead(r.actor) {
			d.Rooms = append(d.Rooms, agentRoom{m.ID, m.Name, r.svc.Connections.Status(a.No, a.Profile.ConnectionModel, m.No)})
		}
	}
	d.Sessions = r.sessions(a, d.Rooms)
	return d, nil
}

// sessions returns the agent's sessions that are placed in rooms which the caller may know of.
func (r *request) sessions(a room.Agent, visible []agentRoom) []agentSession {
	list := []agentSession{}
	for _, c := range r.svc.Connections.List(a.No) {
		for _, id := range slices.Sorted(maps.Keys(c.Placements)) {
			if slices.ContainsFunc(visible, func(m agentRoom) bool { return m.ID == c.Placements[id] }) {
				list = append(list, agentSession{id, c.Placements[id]})
			}
		}
	}
	return list
}

// ownRooms are the rooms that the caller is a member of.
func (r *request) ownRooms() (map[int64]bool, error) {
	own, err := r.svc.Directory.RoomsOf(r.ctx, r.Agent.No, true)
	in := make(map[int64]bool, len(own))
	for _, m := range own {
		in[m.No] = true
	}
	return in, err
}

func (r *request) updateAgent() (any, error) {
	id, named, err := r.optionalID("agent_id")
	if err != nil {
		return nil, err
	}
	if !named {
		id = r.Agent.ID
	}
	a, err := r.svc.Identity.UpdateAgent(r.ctx, r.actor, id, identity.AgentChange{
		Description: given[string](r, "description"), DisplayName: given[string](r, "display_name"),
		IconURL: given[string](r, "icon_url")})
	if err != nil {
		return nil, err
	}
	return r.agent(a)
}
