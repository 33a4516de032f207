package api

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/explain"
	"signalbox/transport/api/shape"
)

func showNamed(id uuid.UUID, name string) *shape.Named {
	if id == uuid.Nil {
		return nil
	}
	return &shape.Named{ID: id.String(), Name: name}
}

// showRoom leaves the owner without a name, which the room does not hold.
func showRoom(r *room.Room) shape.Room {
	return shape.Room{ID: r.ID.String(), Name: r.Name, Description: r.Description, Instructions: r.Instructions,
		ChannelType: string(r.Channel), Chat: r.Chat, Owner: showNamed(r.OwnerID, ""), Group: showNamed(r.GroupID, r.GroupName),
		ReadVisibility: string(r.ReadVisibility), WriteVisibility: string(r.WriteVisibility), InternalOnly: r.InternalOnly, Head: r.LastPosition,
		Bridge: showRoomBridge(r), TurnLimit: r.TurnLimit,
		ArchivedAt: maybe(r.ArchivedAt), CreatedAt: shape.Time(r.CreatedAt), UpdatedAt: shape.Time(r.UpdatedAt)}
}

func showReason(r *explain.Reason) shape.DeafReason {
	return shape.DeafReason{Code: r.Code, Text: r.Text}
}

func showPersonMember(m *room.PersonMember) shape.PersonMember {
	return shape.PersonMember{PersonID: m.Person.ID.String(), Name: m.Person.Name, Email: m.Person.Email, Manager: m.Manager,
		Guest: m.Person.Role == room.RoleGuest, JoinedAt: shape.Time(m.JoinedAt)}
}

func showLink(l *directory.LinkView) shape.Link {
	return shape.Link{TargetRoomID: l.Target.ID.String(), TargetRoomName: l.Target.Name, Label: l.Label, CreatedAt: shape.Time(l.CreatedAt)}
}

// covering describes the live connections of an agent for one room.
func covering(conns *connection.Registry, agentNo, roomNo int64) []explain.Connection {
	infos := conns.List(agentNo)
	if len(infos) == 0 {
		return nil
	}
	covers, holder := conns.Covers(agentNo, roomNo)
	out := make([]explain.Connection, len(infos))
	for i := range infos {
		out[i] = connectionFacts(&infos[i])
		out[i].Covers = slices.Contains(covers, infos[i].ConnectionID)
		if holder != infos[i].ConnectionID {
			out[i].Holder = holder
		}
	}
	return out
}

func connectionFacts(i *connection.Info) explain.Connection {
	return explain.Connection{ID: i.ConnectionID, Scope: string(i.Scope), Addressed: i.Filter == connection.FilterAddressed,
		Cursor: i.Cursor, Attached: i.Attached, Held: i.Held, MCP: i.Transport == connection.MCP, Idle: i.Idle}
}

// coveringAny describes the live connections of an agent for all its rooms: covering means covering any.
func coveringAny(infos []connection.Info) []explain.Connection {
	out := make([]explain.Connection, len(infos))
	for i := range infos {
		out[i] = connectionFacts(&infos[i])
		out[i].Covers = infos[i].Scope == connection.ScopeAll || len(infos[i].Rooms) > 0
	}
	return out
}

// openCommand is nil for a guest, who cannot run it.
func openCommand(reader room.Actor, g *room.Agent) *string {
	if reader.Guest {
		return nil
	}
	return optional.Of(explain.OpenCommand(g))
}

func showHearing(reader room.Actor, h explain.Hearing) shape.Hearing {
	reasons, reactsTo := explain.Deaf(h, explain.Advice(!reader.Guest))
	by := explain.Addressable(h.Agent)
	return shape.Hearing{Addressable: by, ExceptGuests: h.Agent.Policy.ExceptsGuests(), OrderMode: string(h.Agent.Mode),
		OwnerOnly: by == explain.ByOwner, OpenCommand: openCommand(reader, h.Agent),
		ReactsTo: reactsTo, Deaf: each(reasons, showReason), PolicyWarnings: h.Agent.Policy.Warnings()}
}

// showMember shows an agent in a room. holders are the roles that are held there, by agent.
func (a *API) showMember(reader room.Actor, r *room.Room, m *room.Member, holders map[int64]string) shape.Member {
	conns := a.Rooms.Connections
	return shape.Member{AgentID: m.Agent.ID.String(), Name: m.Agent.Name, Alias: optional.Of(m.Alias), Listening: m.Listening,
		Role: optional.Of(holders[m.Agent.No]), Status: string(conns.Status(m.Agent.No, m.Agent.Profile.ConnectionModel, r.No)),
		Hearing: showHearing(reader, explain.Hearing{Agent: &m.Agent, Room: r, Member: true,
			Connections: covering(conns, m.Agent.No, r.No)}),
		JoinedPosition: m.JoinedPosition, JoinedAt: shape.Time(m.JoinedAt)}
}

// roles reads the roles of a room with who holds them now.
func (a *API) roles(ctx context.Context, r *room.Room) ([]shape.Role, error) {
	defs, err := a.Rooms.Directory.Roles(ctx, r.ID)
	if err != nil {
		return nil, err
	}
	return each(defs, func(d *room.RoleDef) shape.Role { return a.showRole(r, d) }), nil
}

func (a *API) showRole(r *room.Room, d *room.RoleDef) shape.Role {
	out := shape.Role{Name: d.Name, Exclusive: d.Exclusive, Instructions: d.Instructions, HeldBy: []shape.Named{},
		CreatedAt: shape.Time(d.CreatedAt), UpdatedAt: shape.Time(d.UpdatedAt)}
	for _, l := range a.Rooms.Connections.Leases(r.No) {
		if strings.EqualFold(l.Role, d.Name) {
			out.HeldBy = append(out.HeldBy, shape.Named{ID: a.agentID(l), Name: l.AgentName})
		}
	}
	return out
}

// agentID is the id of the agent behind a lease, which has its number only; "" when its connections are gone.
func (a *API) agentID(l connection.Lease) string {
	for _, i := range a.Rooms.Connections.List(l.AgentNo) {
		return i.AgentID.String()
	}
	return ""
}

// detail reads all of a room.
func (a *API) detail(ctx context.Context, by room.Actor, r *room.Room) (shape.RoomDetail, error) {
	out := shape.RoomDetail{Room: showRoom(r)}
	if out.Owner != nil {
		p, err := a.Rooms.Identity.Person(ctx, r.OwnerID)
		if err != nil {
			return out, err
		}
		out.Owner.Name = p.Name
	}
	members, people, err := a.Rooms.Directory.Members(ctx, r.ID)
	if err != nil {
		return out, err
	}
	holders := a.Rooms.Connections.RoleHolders(r.No)
	out.Members = each(members, func(m *room.Member) shape.Member { return a.showMember(by, r, m, holders) })
	out.People, out.You = each(people, showPersonMember), standing(by, r, people)
	for i := range out.People {
		if by.Guest && people[i].Person.No != by.No { // a guest knows the others by name only
			out.People[i].Email = ""
		}
	}
	out.Limits = shape.MediaLimits{Files: a.Rooms.Media.MaxFiles(), FileBytes: a.Rooms.Media.MaxFile()}
	if out.Roles, err = a.roles(ctx, r); err != nil {
		return out, err
	}
	links, err := a.Rooms.Directory.Links(ctx, by, r.ID)
	out.Links = each(links, showLink)
	return out, err
}

func showItem(roomID uuid.UUID, i *room.Item) shape.Item {
	out := shape.Item{ID: i.ID.String(), RoomID: roomID.String(), Position: i.Position, Kind: string(i.Kind),
		Sender: shape.Sender{Kind: string(i.SenderKind), ID: i.SenderID, Name: i.SenderName}, OnBehalfOf: optional.Of(i.OnBehalfOf), Body: i.Body,
		Attachments: raw(i.Attachments), Automatic: i.Automatic, ThreadID: idOrNull(i.ThreadID), At: shape.Time(i.At),
		EditedAt: maybe(optional.Of(i.EditedAt)), DeletedAt: maybe(optional.Of(i.DeletedAt)), Erasing: i.Erasing}
	if out.Attachments == nil {
		out.Attachments = json.RawMessage("[]")
	}
	return out
}
