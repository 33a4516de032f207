package api

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/transport/api/shape"
)

// connectionShower reads what connections do not know: the names of rooms, and how far the agent's numbering is. It asks
// once for an agent.
type connectionShower struct {
	api   *API
	ctx   context.Context
	seen  sight
	agent int64
	head  int64
	names map[uuid.UUID]string
}

func (s *connectionShower) learn(agentNo int64) error {
	if s.agent == agentNo {
		return nil
	}
	head, err := s.api.Rooms.Feed.Head(s.ctx, agentNo)
	if err != nil {
		return err
	}
	rooms, err := s.api.Rooms.Identity.AgentRooms(s.ctx, agentNo)
	if err != nil {
		return err
	}
	s.agent, s.head, s.names = agentNo, head, make(map[uuid.UUID]string, len(rooms))
	for _, r := range rooms {
		s.names[r.ID] = r.Name
	}
	return nil
}

// show describes a connection; false when its agent was deleted meanwhile.
func (s *connectionShower) show(i *connection.Info) (shape.Connection, bool, error) {
	if err := s.learn(i.AgentNo); err != nil {
		if fault.Is(err, fault.NotFound) {
			return shape.Connection{}, false, nil
		}
		return shape.Connection{}, false, err
	}
	out := shape.Connection{ID: i.ConnectionID, ConnectionID: i.ConnectionID, Agent: shape.Named{ID: i.AgentID.String(),
		Name: i.AgentName}, Scope: string(i.Scope),
		Filter: string(i.Filter), SpawnCapable: i.SpawnCapable, Cursor: i.Cursor, Processed: i.Processed, Head: max(s.head, i.Cursor),
		Generation: i.Generation, Claims: []shape.Named{}, Placements: []shape.Placement{}, Transport: string(i.Transport),
		Attached: i.Attached, Held: i.Held, LastBeatAt: shape.Time(i.LastBeat),
		LastBeatAgeMS: max(0, s.api.opts.Clock.Now().Sub(i.LastBeat).Milliseconds()), Beats: i.Beats, Protocol: i.Protocol,
		Declared: i.Declared.Speaks, Client: i.Declared.Artifact, ClientVersion: i.Declared.Version, OpenedAt: shape.Time(i.OpenedAt),
		AttachedAt: shape.Time(i.AttachedAt)}
	out.Lag = out.Head - out.Cursor
	for _, id := range i.Rooms {
		if !s.seen.sees(id) {
			continue
		}
		out.Claims = append(out.Claims, shape.Named{ID: id.String(), Name: s.names[id]})
	}
	for session, id := range i.Placements {
		if !s.seen.sees(id) {
			continue
		}
		out.Placements = append(out.Placements, shape.Placement{SessionID: session, RoomID: id.String(), RoomName: s.names[id]})
	}
	sortBy(out.Placements, func(p *shape.Placement) string { return p.SessionID })
	if i.Role != nil && s.seen.sees(i.Role.Room.ID) {
		out.RoleLease = &shape.RoleLease{RoomID: i.Role.Room.ID.String(), RoomName: i.Role.Room.Name, Role: i.Role.Role}
	}
	return out, true, nil
}

// ownConnections keeps those of the actor's agents; for an admin, all.
func (a *API) ownConnections(ctx context.Context, by room.Actor, infos []connection.Info) (own []connection.Info, err error) {
	if by.Admin {
		return infos, nil
	}
	for _, i := range infos {
		switch g, err := a.Rooms.Identity.AgentByNo(ctx, i.AgentNo); {
		case fault.Is(err, fault.NotFound): // deleted meanwhile
		case err != nil:
			return nil, err
		case g.OwnerNo == by.OwnerNo:
			own = append(own, i)
		}
	}
	return own, nil
}

// connectionOfPath finds a connection. Somebody else's is not there.
func (a *API) connectionOfPath(c *call) (connection.Info, sight, error) {
	info, ok := a.Rooms.Connections.Get(c.PathValue("id"))
	if !ok {
		return info, sight{}, errNoConnection
	}
	seen, err := a.sightOf(c)
	if err != nil {
		return info, seen, err
	}
	own, err := a.ownConnections(c.Context(), seen.by, []connection.Info{info})
	if err == nil && len(own) == 0 {
		err = errNoConnection
	}
	return info, seen, err
}

func (a *API) listConnections(c *call, q shape.ConnectionsQuery) ([]shape.Connection, error) {
	var infos []connection.Info
	if q.Agent != "" {
		ag, err := a.agentSeen(c, q.Agent.ID())
		if err != nil {
			return nil, err
		}
		infos = a.Rooms.Connections.List(ag.No)
	} else {
		infos = a.Rooms.Connections.All()
	}
	seen, err := a.sightOf(c)
	if err != nil {
		return nil, err
	}
	if infos, err = a.ownConnections(c.Context(), seen.by, infos); err != nil {
		return nil, err
	}
	s := connectionShower{api: a, ctx: c.Context(), seen: seen}
	out := make([]shape.Connection, 0, len(infos))
	for i := range infos {
		shown, ok, err := s.show(&infos[i])
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, shown)
		}
	}
	return out, nil
}

func (a *API) getConnection(c *call) (out shape.Connection, err error) {
	info, seen, err := a.connectionOfPath(c)
	if err != nil {
		return out, err
	}
	s := connectionShower{api: a, ctx: c.Context(), seen: seen}
	shown, ok, err := s.show(&info)
	if err != nil {
		return out, err
	}
	if !ok {
		return out, errNoConnection
	}
	return shown, nil
}

func (a *API) evictConnection(c *call) (none, error) {
	id := c.PathValue("id")
	info, _, err := a.connectionOfPath(c)
	if err != nil {
		return none{}, err
	}
	if !a.Rooms.Connections.Evict(id, "evicted by an operator") {
		return none{}, errNoConnection
	}
	a.recordAct(c, "room_connection.evicted", "room_agent", info.AgentID.String(), map[string]any{"connection_id": id, "name": info.AgentName})
	return none{}, nil
}
