package api

import (
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/proposal"
	"signalbox/appliance/room/grant"
	"signalbox/transport/api/shape"
)

func grantRoutes() []route {
	return section{title: "Room agents", where: own, resource: "memberships", readers: access.Admin, writers: access.Admin}.of(
		route{at: "GET /room-grants", id: "listRoomGrants", op: withQuery[shape.RoomGrantsQuery, []shape.RoomGrant]((*API).listGrants),
			about: "List the grants of what the caller administers."},
		route{at: "POST /room-grants", id: "createRoomGrants", op: withBody[shape.NewRoomGrants, []shape.RoomGrant]((*API).createGrants),
			status: 201,
			about: "Let a room agent read a project or the archive. Idempotent. Returns one [grant](room-approvals.md#grant-read-access) for each room, whose " +
				"members can learn what the agent can. Its `write_visibility` becomes private. The archive needs an admin of all projects. A key also needs `rooms:read` in all " +
				"projects, and the scopes that it grants."},
		route{at: "DELETE /room-grants/{id:uuid}", id: "revokeRoomGrant", op: noInput[none]((*API).revokeGrant),
			about: "Revoke a grant. The agent's next call is refused, in open sessions too."},
	)
}

func (a *API) listGrants(c *call, q shape.RoomGrantsQuery) ([]shape.RoomGrant, error) {
	grants, err := a.Rooms.Grants.List(c.Context(), c.who)
	if err != nil {
		return nil, err
	}
	return a.showGrants(c, slices.DeleteFunc(grants, func(g grant.Grant) bool { return q.Agent != "" && g.AgentID != q.Agent.ID() }))
}

func (a *API) createGrants(c *call, in shape.NewRoomGrants) ([]shape.RoomGrant, error) {
	switch {
	case len(in.RoomIDs) == 0:
		return nil, invalid(inBody, "room_ids", "must name at least one room")
	case in.Archive == (in.Project != ""):
		return nil, invalid(inBody, "project", "give either a project or archive")
	case in.Archive && a.Archive.Jobs == nil:
		return nil, invalid(inBody, "archive", "the archive is turned off on this server (archive.enabled)")
	}
	if err := mayInRooms(c.who, false, access.Viewer); err != nil {
		return nil, err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return nil, err
	}
	agent, err := a.Rooms.Identity.AgentSeenBy(ctx, by, in.AgentID.ID())
	if err != nil {
		return nil, err
	}
	grants, err := a.Rooms.Grants.Give(ctx, c.who, by, grant.Request{Agent: agent, Rooms: shape.IDs(in.RoomIDs), Project: in.Project})
	if err != nil {
		return nil, err
	}
	return a.showGrants(c, grants)
}

func (a *API) revokeGrant(c *call) (none, error) {
	defer a.Hub.Wake(proposal.Changed{}) // closes the cards that rested on it
	return none{}, a.Rooms.Grants.Revoke(c.Context(), c.who, c.id("id"))
}

func (a *API) showGrants(c *call, grants []grant.Grant) (_ []shape.RoomGrant, err error) {
	var rooms sight
	if seesRooms(c.who) {
		if rooms, err = a.sightOf(c); err != nil {
			return nil, err
		}
	}
	names, err := a.Access.Names(c.Context(), each(grants, func(g *grant.Grant) string { return g.CreatedBy })...)
	return each(grants, func(g *grant.Grant) shape.RoomGrant {
		out := shape.RoomGrant{ID: g.ID.String(), Agent: shape.Named{ID: g.AgentID.String(), Name: g.AgentName}, Project: g.Project,
			CreatedBy: g.CreatedBy, CreatedByName: names[g.CreatedBy], CreatedAt: shape.Time(g.CreatedAt)}
		if rooms.sees(g.Room.ID) {
			out.Room = &shape.Named{ID: g.Room.ID.String(), Name: g.Room.Name}
		}
		return out
	}), err
}
