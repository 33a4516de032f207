package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/explain"
	"signalbox/appliance/room/identity"
	"signalbox/transport/api/shape"
)

func (a *API) showRoomAgent(seen sight, g *room.Agent, status room.Status, h explain.Hearing) shape.RoomAgent {
	return shape.RoomAgent{ID: g.ID.String(), Name: g.Name, DisplayName: optional.Of(g.DisplayName), IconURL: optional.Of(g.IconURL),
		Description: g.Description, Owner: showNamed(g.OwnerID, g.OwnerName), Type: optional.Of(g.Type), ConnectorType: g.ConnectorType,
		ConnectionModel: string(g.Profile.ConnectionModel), Commands: g.Profile.Commands, Status: string(status), Connections: len(h.Connections),
		Hearing: showHearing(seen.by, h), Policy: shape.Opaque{Value: seen.policy(g)}, KeySetAt: shape.Time(g.KeySetAt), CreatedAt: shape.Time(g.CreatedAt),
		UpdatedAt: shape.Time(g.UpdatedAt)}
}

// overall shows an agent as it stands to all its rooms.
func (a *API) overall(seen sight, g *room.Agent, rooms []room.Ref) shape.RoomAgent {
	infos := a.Rooms.Connections.List(g.No)
	return a.showRoomAgent(seen, g, overallStatus(g, infos), explain.Hearing{Agent: g, Member: len(rooms) > 0, Connections: coveringAny(infos)})
}

// overallStatus is the best status that the agent has in any room (rooms H.7).
func overallStatus(g *room.Agent, infos []connection.Info) room.Status {
	p := room.Presence{AnyLive: len(infos) > 0}
	for i := range infos {
		p.Claimed = p.Claimed || len(infos[i].Rooms) > 0
		p.SpawnCovered = p.SpawnCovered || infos[i].SpawnCapable
	}
	return room.AgentStatus(g.Profile.ConnectionModel, p)
}

// listRoomAgents lists all agents, or those of a room as they stand there.
func (a *API) listRoomAgents(w http.ResponseWriter, c *call) error {
	q := c.query()
	roomID := q.id("room")
	if err := q.err(); err != nil {
		return err
	}
	seen, err := a.sightOf(c)
	if err != nil {
		return err
	}
	ctx, out := c.Context(), []shape.RoomAgent{}
	if !q.values.Has("room") {
		err = a.eachRoomAgent(ctx, seen.by, func(g *room.Agent) error {
			rooms, err := a.Rooms.Identity.AgentRooms(ctx, g.No)
			out = append(out, a.overall(seen, g, rooms))
			return err
		})
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, out)
	}
	r, err := a.Rooms.Directory.Room(ctx, seen.by, roomID)
	if err != nil {
		return err
	}
	members, _, err := a.Rooms.Directory.Members(ctx, r.ID)
	if err != nil {
		return err
	}
	for i := range members {
		g := &members[i].Agent
		out = append(out, a.showRoomAgent(seen, g, a.Rooms.Connections.Status(g.No, g.Profile.ConnectionModel, r.No),
			explain.Hearing{Agent: g, Room: &r, Member: true, Connections: covering(a.Rooms.Connections, g.No, r.No)}))
	}
	return reply(w, c, http.StatusOK, out)
}

func (a *API) agentDetail(c *call, g *room.Agent) (shape.RoomAgentDetail, error) {
	seen, err := a.sightOf(c)
	if err != nil {
		return shape.RoomAgentDetail{}, err
	}
	ctx := c.Context()
	refs, err := a.Rooms.Identity.AgentRooms(ctx, g.No)
	if err != nil {
		return shape.RoomAgentDetail{}, err
	}
	out := shape.RoomAgentDetail{RoomAgent: a.overall(seen, g, refs), Rooms: []shape.AgentRoom{}, Notes: a.Refused.RoomAgents.Explain(g.ID, g.Name)}
	if len(out.Notes) == 0 && out.Connections == 0 { // /mcp has no id in its path
		out.Notes = a.Refused.RoomAgents.ExplainUnknown(g.Name, &g.KeySetAt)
	}
	if !seen.manages(g) { // they name addresses
		out.Notes = nil
	}
	for _, ref := range refs {
		if !seen.sees(ref.ID) {
			continue
		}
		members, _, err := a.Rooms.Directory.Members(ctx, ref.ID)
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return out, err
		}
		for i := range members {
			if members[i].Agent.No != g.No {
				continue
			}
			m := a.showMember(seen.by, &room.Room{No: ref.No, ID: ref.ID, Name: ref.Name}, &members[i], nil)
			out.Rooms = append(out.Rooms, shape.AgentRoom{ID: ref.ID.String(), Name: ref.Name, Alias: m.Alias, Listening: m.Listening,
				Status: m.Status, ReactsTo: m.ReactsTo, Deaf: m.Deaf})
		}
	}
	return out, nil
}

func (a *API) getRoomAgent(w http.ResponseWriter, c *call) error {
	g, err := a.roomAgent(c)
	if err != nil {
		return err
	}
	detail, err := a.agentDetail(c, &g)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, detail)
}

func (a *API) roomAgent(c *call) (room.Agent, error) {
	id, err := c.pathID("id")
	if err != nil {
		return room.Agent{}, err
	}
	return a.agentSeen(c, id)
}

func (a *API) replyRegistered(w http.ResponseWriter, c *call, status int, r identity.Registered) error {
	detail, err := a.agentDetail(c, &r.Agent)
	if err != nil { // the key exists only here: it is told whatever else cannot be
		a.logTrouble(c.Request, err, "rooms of a registered agent not told")
		detail = shape.RoomAgentDetail{RoomAgent: a.overall(sight{by: r.Agent.Actor()}, &r.Agent, nil), Rooms: []shape.AgentRoom{}, Notes: nil}
	}
	return reply(w, c, status, shape.RegisteredAgent{Agent: detail, APIKey: r.Key.Reveal(), Rotated: r.Rotated})
}

// newRoomAgent is what a registration asks for: a known type, or a profile.
type newRoomAgent struct {
	name, description, kind, model string
	displayName, iconURL           *string
	owner                          *uuid.UUID
	profile                        json.RawMessage
	open, overwrite                bool
}

func (b *body) newRoomAgent() newRoomAgent {
	n := newRoomAgent{name: b.required("name"), description: optional.Value(b.text("description")), kind: optional.Value(b.text("type")),
		model: optional.Value(b.text("connection_model")), displayName: b.text("display_name"), iconURL: b.text("icon_url"), owner: b.id("owner_id")}
	if v := b.root.Get("integration_profile"); !v.IsAbsent() {
		n.profile = append(n.profile, v.Raw()...)
	}
	if v := b.flag("open"); v != nil {
		n.open = *v
	}
	if v := b.flag("overwrite"); v != nil {
		n.overwrite = *v
	}
	ways := 0
	for _, given := range []bool{n.kind != "", n.model != "", n.profile != nil} {
		if given {
			ways++
		}
	}
	if ways > 1 {
		b.bad("type", "excludes connection_model and integration_profile")
	}
	if ways == 0 {
		n.model = string(room.SessionAddressable)
	}
	return n
}

// register makes the agent.
func (a *API) register(ctx context.Context, by identity.Registrant, n newRoomAgent) (identity.Registered, error) {
	if n.kind != "" {
		return a.Rooms.Identity.RegisterKnown(ctx, by, identity.NewKnownAgent{Type: n.kind, Name: n.name, Description: n.description,
			DisplayName: n.displayName, IconURL: n.iconURL, Overwrite: n.overwrite})
	}
	out := identity.NewAgent{Name: n.name, Description: n.description, DisplayName: n.displayName, IconURL: n.iconURL, Overwrite: n.overwrite}
	if n.profile == nil {
		out.Profile = room.Profile{ConnectionModel: room.ConnectionModel(n.model), MessageExchange: true, Commands: identity.NoCommands()}
	} else {
		p, err := identity.ParseProfile(n.profile)
		if err != nil {
			return identity.Registered{}, err
		}
		out.Profile, out.RawProfile = p, n.profile
	}
	return a.Rooms.Identity.Register(ctx, by, out)
}

func (a *API) registerRoomAgent(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	n := b.newRoomAgent()
	if err := b.err(); err != nil {
		return err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return err
	}
	ownerID := by.ID
	if n.owner != nil {
		ownerID = *n.owner
	}
	if ownerID != by.ID && !by.Admin {
		return fault.New(fault.Forbidden, "only an admin of rooms registers an agent for somebody else").At("owner_id")
	}
	owner, err := a.Rooms.Identity.Person(ctx, ownerID)
	if fault.Is(err, fault.NotFound) {
		return fault.Field("owner_id", "must be the id of a person")
	}
	if err != nil {
		return err
	}
	r, err := a.register(ctx, identity.RegistrantOf(owner), n)
	if err != nil {
		err = inOurWords(err, "agent_type", "type")
		if n.profile == nil {
			err = inOurWords(err, "integration_profile.connection_model", "connection_model")
		}
		return err
	}
	if n.open {
		opened, err := a.Rooms.Identity.SetPolicy(ctx, by, r.Agent.ID, nil)
		if err != nil { // the answer shows that it is owner-only still, and how to open it
			a.logTrouble(c.Request, err, "a registered agent was not opened")
		} else {
			r.Agent = opened
		}
	}
	return a.replyRegistered(w, c, http.StatusCreated, r)
}

func (a *API) rotateRoomAgent(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return err
	}
	r, err := a.Rooms.Identity.RotateKey(ctx, by, id)
	if err != nil {
		return err
	}
	return a.replyRegistered(w, c, http.StatusOK, r)
}

func (a *API) deleteRoomAgent(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return err
	}
	if err := a.Rooms.Identity.DeleteAgent(ctx, by, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func showPolicy(seen sight, g *room.Agent) shape.AgentPolicy {
	by := explain.Addressable(g)
	return shape.AgentPolicy{AgentID: g.ID.String(), Addressable: by, OwnerOnly: by == explain.ByOwner,
		OpenCommand: openCommand(seen.by, g), Policy: shape.Opaque{Value: seen.policy(g)}, PolicyWarnings: g.Policy.Warnings()}
}

func (a *API) getPolicy(w http.ResponseWriter, c *call) error {
	g, err := a.roomAgent(c)
	if err != nil {
		return err
	}
	seen, err := a.sightOf(c)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showPolicy(seen, &g))
}

func (a *API) setPolicy(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	if !b.has("policy") {
		b.bad("policy", "is required; null lets everybody address the agent")
		return b.err()
	}
	var p *room.Policy
	if v := b.root.Get("policy"); v.Kind() != rawjson.Null {
		if p, err = room.ParsePolicy(v.Raw()); err != nil {
			return err
		}
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return err
	}
	g, err := a.Rooms.Identity.SetPolicy(ctx, by, id, p)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showPolicy(sight{by: by}, &g))
}

func showRegistrationKey(k *identity.Key) shape.RegistrationKey {
	return shape.RegistrationKey{ID: k.ID.String(), Kind: string(k.Kind), Label: k.Label,
		Person: showNamed(k.PersonID, k.PersonName), CreatedAt: shape.Time(k.CreatedAt), RevokedAt: maybe(k.RevokedAt)}
}

func (a *API) listRegistrationKeys(w http.ResponseWriter, c *call) error {
	q := c.query()
	revoked, personID := q.flag("include_revoked", false), q.id("person_id")
	if err := q.err(); err != nil {
		return err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return err
	}
	owner := ownedBy(by)
	if q.values.Has("person_id") {
		if personID != by.ID && !by.Admin {
			return fault.New(fault.Forbidden, "only an admin of rooms lists somebody else's registration keys").At("person_id")
		}
		p, err := a.Rooms.Identity.Person(ctx, personID)
		if err != nil {
			return err
		}
		owner = p.No
	}
	keys, err := a.Rooms.Identity.Keys(ctx, owner, revoked)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(keys, showRegistrationKey))
}

func (a *API) mintRegistrationKey(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	n := identity.NewKey{Kind: identity.KeyKind(optional.Value(b.text("kind"))), Label: optional.Value(b.text("label"))}
	if n.Kind == "" {
		n.Kind = identity.KeyRegistration
	}
	if id := b.id("person_id"); id != nil {
		n.For = *id
	}
	if err := b.err(); err != nil {
		return err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return err
	}
	k, text, err := a.Rooms.Identity.CreateKey(ctx, by, n)
	if err != nil {
		return inOurWords(err, "for", "person_id")
	}
	return reply(w, c, http.StatusCreated, shape.MintedRegistrationKey{RegistrationKey: showRegistrationKey(&k), Key: text.Reveal()})
}

func (a *API) revokeRegistrationKey(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return err
	}
	if err := a.Rooms.Identity.RevokeKey(ctx, by, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
