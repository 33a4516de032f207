package api

import (
	"cmp"
	"context"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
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
		UpdatedAt: shape.Time(g.UpdatedAt), Watched: g.Watched}
}

// overall shows an agent as it stands to all its rooms.
func (a *API) overall(seen sight, g *room.Agent, rooms []room.Ref) shape.RoomAgent {
	infos := a.Rooms.Connections.List(g.No)
	return a.showRoomAgent(seen, g, overallStatus(g, infos), explain.Hearing{Agent: g, Member: len(rooms) > 0, Connections: coveringAny(infos)})
}

// overallStatus is the best status that the agent has in any room (rooms H.7).
func overallStatus(g *room.Agent, infos []connection.Info) room.Status {
	var p room.Presence
	for i := range infos {
		if infos[i].Idle {
			continue
		}
		p.AnyLive = true
		p.Claimed = p.Claimed || len(infos[i].Rooms) > 0 || infos[i].Transport == connection.MCP
		p.SpawnCovered = p.SpawnCovered || infos[i].SpawnCapable
	}
	return room.AgentStatus(g.Profile.ConnectionModel, p)
}

// listRoomAgents lists all agents, or those of a room as they stand there.
func (a *API) listRoomAgents(c *call, q shape.RoomAgentsQuery) ([]shape.RoomAgent, error) {
	seen, err := a.sightOf(c)
	if err != nil {
		return nil, err
	}
	ctx, out := c.Context(), []shape.RoomAgent{}
	if q.Room == "" {
		err = a.eachRoomAgent(ctx, seen.by, func(g *room.Agent) error {
			rooms, err := a.Rooms.Identity.AgentRooms(ctx, g.No)
			out = append(out, a.overall(seen, g, rooms))
			return err
		})
		return out, err
	}
	r, err := a.Rooms.Directory.Room(ctx, seen.by, q.Room.ID())
	if err != nil {
		return nil, err
	}
	members, _, err := a.Rooms.Directory.Members(ctx, r.ID)
	if err != nil {
		return nil, err
	}
	for i := range members {
		g := &members[i].Agent
		out = append(out, a.showRoomAgent(seen, g, a.Rooms.Connections.Status(g.No, g.Profile.ConnectionModel, r.No),
			explain.Hearing{Agent: g, Room: &r, Member: true, Connections: covering(a.Rooms.Connections, g.No, r.No)}))
	}
	return out, nil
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
	if g.Suspended { // Its key is refused like a wrong one, but a new key would not help.
		out.Notes = []string{"Its key is refused because its owner is disabled or is a guest."}
	}
	if !seen.manages(g) { // they name addresses
		out.Notes = nil
	}
	for _, ref := range refs {
		if !seen.sees(ref.ID) {
			continue
		}
		if f, ok := a.Rooms.Timeline.LastFailure(g.ID, ref.No); ok && seen.manages(g) && !seen.by.PublicOnly {
			out.Failures = append(out.Failures, shape.FailedRun{RoomID: ref.ID.String(), RoomName: ref.Name, MessageID: f.MessageID.String(),
				At: shape.Time(f.At), Reason: string(f.Reason), Detail: f.Detail})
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

func (a *API) getRoomAgent(c *call) (out shape.RoomAgentDetail, err error) {
	g, err := a.agentSeen(c, c.id("id"))
	if err != nil {
		return out, err
	}
	return a.agentDetail(c, &g)
}

func (a *API) updateRoomAgent(c *actorCall, in shape.RoomAgentPatch) (out shape.RoomAgentDetail, err error) {
	if err := a.Rooms.Identity.SetWatched(c.ctx, c.by, c.id("id"), in.Watched); err != nil {
		return out, err
	}
	return a.getRoomAgent(c.call)
}

func (a *API) showRegistered(c *call, r identity.Registered) shape.RegisteredAgent {
	detail, err := a.agentDetail(c, &r.Agent)
	if err != nil { // the key exists only here: it is told whatever else cannot be
		a.logTrouble(c.Request, err, "cannot list the rooms of a registered agent")
		detail = shape.RoomAgentDetail{RoomAgent: a.overall(sight{by: r.Agent.Actor()}, &r.Agent, nil), Rooms: []shape.AgentRoom{}, Notes: nil}
	}
	return shape.RegisteredAgent{Agent: detail, APIKey: r.Key.Reveal(), Rotated: r.Rotated}
}

// register makes the agent.
func (a *API) register(ctx context.Context, by identity.Registrant, n shape.NewRoomAgent) (identity.Registered, error) {
	if n.Type != "" {
		return a.Rooms.Identity.RegisterKnown(ctx, by, identity.NewKnownAgent{Type: n.Type, Name: n.Name, Description: n.Description,
			DisplayName: n.DisplayName, IconURL: n.IconURL, Overwrite: n.Overwrite})
	}
	out := identity.NewAgent{Name: n.Name, Description: n.Description, DisplayName: n.DisplayName, IconURL: n.IconURL, Overwrite: n.Overwrite}
	if n.IntegrationProfile == nil {
		model := cmp.Or(room.ConnectionModel(n.ConnectionModel), room.SessionAddressable)
		out.Profile = room.Profile{ConnectionModel: model, MessageExchange: true, Commands: identity.NoCommands()}
	} else {
		p, err := identity.ParseProfile(n.IntegrationProfile)
		if err != nil {
			return identity.Registered{}, err
		}
		out.Profile, out.RawProfile = p, n.IntegrationProfile
	}
	return a.Rooms.Identity.Register(ctx, by, out)
}

func (a *API) registerRoomAgent(c *call, body deferred[shape.NewRoomAgent]) (out shape.RegisteredAgent, err error) {
	n, checks := body.decode()
	if n.Type != "" && n.ConnectionModel != "" || n.IntegrationProfile != nil && cmp.Or(n.Type, n.ConnectionModel) != "" {
		checks.Bad("type", "excludes connection_model and integration_profile")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return out, err
	}
	ownerID := by.ID
	if n.OwnerID != "" {
		ownerID = n.OwnerID.ID()
	}
	if ownerID != by.ID && !by.Admin {
		return out, fault.New(fault.Forbidden, "only an admin of rooms registers an agent for somebody else").At("owner_id")
	}
	owner, err := a.Rooms.Identity.Person(ctx, ownerID)
	if fault.Is(err, fault.NotFound) {
		return out, fault.Field("owner_id", "must be the id of a person")
	}
	if err != nil {
		return out, err
	}
	r, err := a.register(ctx, identity.RegistrantOf(owner), n)
	if err != nil {
		err = inOurWords(err, "agent_type", "type")
		if n.IntegrationProfile == nil {
			err = inOurWords(err, "integration_profile.connection_model", "connection_model")
		}
		return out, err
	}
	if n.Open {
		opened, err := a.Rooms.Identity.SetPolicy(ctx, by, r.Agent.ID, room.OpenPolicy())
		if err != nil { // the answer shows that it is owner-only still, and how to open it
			a.logTrouble(c.Request, err, "cannot open a registered agent to everybody")
		} else {
			r.Agent = opened
		}
	}
	return a.showRegistered(c, r), nil
}

func (a *API) rotateRoomAgent(c *actorCall) (out shape.RegisteredAgent, err error) {
	r, err := a.Rooms.Identity.RotateKey(c.ctx, c.by, c.id("id"))
	if err != nil {
		return out, err
	}
	return a.showRegistered(c.call, r), nil
}

func (a *API) deleteRoomAgent(c *actorCall) (none, error) {
	return none{}, a.Rooms.Identity.DeleteAgent(c.ctx, c.by, c.id("id"))
}

func showPolicy(seen sight, g *room.Agent) shape.AgentPolicy {
	by := explain.Addressable(g)
	return shape.AgentPolicy{AgentID: g.ID.String(), Addressable: by, OwnerOnly: by == explain.ByOwner, ExceptGuests: g.Policy.ExceptsGuests(),
		OpenCommand: openCommand(seen.by, g), Policy: shape.Opaque{Value: seen.policy(g)}, PolicyWarnings: g.Policy.Warnings()}
}

func (a *API) getPolicy(c *call) (out shape.AgentPolicy, err error) {
	g, err := a.agentSeen(c, c.id("id"))
	if err != nil {
		return out, err
	}
	seen, err := a.sightOf(c)
	if err != nil {
		return out, err
	}
	return showPolicy(seen, &g), nil
}

func (a *API) setPolicy(c *call, body deferred[shape.SetAgentPolicy]) (out shape.AgentPolicy, err error) {
	in, checks := body.decode()
	if !checks.Has("policy") {
		checks.Bad("policy", "is required; null lets everybody address the agent")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	var p *room.Policy
	if in.Policy != nil {
		if p, err = room.ParsePolicy(in.Policy); err != nil {
			return out, err
		}
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return out, err
	}
	g, err := a.Rooms.Identity.SetPolicy(ctx, by, c.id("id"), p)
	if err != nil {
		return out, err
	}
	return showPolicy(sight{by: by}, &g), nil
}

func showRegistrationKey(k *identity.Key) shape.RegistrationKey {
	return shape.RegistrationKey{ID: k.ID.String(), Kind: string(k.Kind), Label: k.Label,
		Person: showNamed(k.PersonID, k.PersonName), CreatedAt: shape.Time(k.CreatedAt), RevokedAt: maybe(k.RevokedAt)}
}

func (a *API) listRegistrationKeys(c *actorCall, q shape.RegistrationKeysQuery) ([]shape.RegistrationKey, error) {
	owner := ownedBy(c.by)
	if q.PersonID != "" {
		if q.PersonID.ID() != c.by.ID && !c.by.Admin {
			return nil, fault.New(fault.Forbidden, "only an admin of rooms lists somebody else's registration keys").At("person_id")
		}
		p, err := a.Rooms.Identity.Person(c.ctx, q.PersonID.ID())
		if err != nil {
			return nil, err
		}
		owner = p.No
	}
	keys, err := a.Rooms.Identity.Keys(c.ctx, owner, q.IncludeRevoked)
	return each(keys, showRegistrationKey), err
}

func (a *API) mintRegistrationKey(c *actorCall, q shape.CreateQuery, in shape.NewRegistrationKey) (out shape.MintedRegistrationKey, err error) {
	n := identity.NewKey{Kind: cmp.Or(identity.KeyKind(in.Kind), identity.KeyRegistration), Label: in.Label, For: in.PersonID.ID(),
		IfMissing: q.IfMissing}
	k, text, err := a.Rooms.Identity.CreateKey(c.ctx, c.by, n)
	if err != nil {
		return out, inOurWords(err, "for", "person_id")
	}
	return shape.MintedRegistrationKey{RegistrationKey: showRegistrationKey(&k), Key: text.Reveal()}, nil
}

func (a *API) revokeRegistrationKey(c *actorCall) (none, error) {
	return none{}, a.Rooms.Identity.RevokeKey(c.ctx, c.by, c.id("id"))
}
