package api

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/transport/api/shape"
)

func (a *API) listRooms(c *actorCall, q shape.RoomsQuery) ([]shape.Room, error) {
	rooms, err := a.Rooms.Directory.Rooms(c.ctx, c.by, directory.Filter{IncludeArchived: q.IncludeArchived, Group: q.Group, Member: q.Person.ID()})
	if err != nil {
		return nil, err
	}
	out := each(rooms, showRoom)
	return out, a.nameOwners(c.ctx, rooms, out)
}

// nameOwners names the owners of rooms, all from one reading of the people.
func (a *API) nameOwners(ctx context.Context, rooms []room.Room, shown []shape.Room) error {
	if len(rooms) == 0 {
		return nil
	}
	people, err := a.Rooms.Identity.People(ctx)
	if err != nil {
		return err
	}
	names := make(map[uuid.UUID]string, len(people))
	for i := range people {
		names[people[i].ID] = people[i].Name
	}
	for i := range rooms {
		if shown[i].Owner != nil {
			shown[i].Owner.Name = names[rooms[i].OwnerID]
		}
	}
	return nil
}

func (a *API) getRoom(c *roomCall) (out shape.RoomDetail, err error) {
	return a.detail(c.ctx, c.by, &c.room)
}

func (a *API) createRoom(c *actorCall, q shape.CreateQuery, in shape.NewRoom) (out shape.RoomDetail, err error) {
	n := directory.NewRoom{Name: in.Name, Description: in.Description, Instructions: in.Instructions,
		Channel: room.ChannelType(in.ChannelType), ReadVisibility: room.Visibility(in.ReadVisibility),
		WriteVisibility: room.Visibility(in.WriteVisibility), Group: in.Group, RequestID: in.RequestID, Chat: in.Chat, NoAgents: true,
		IfMissing: q.IfMissing}
	for _, id := range in.AgentIDs {
		n.Agents = append(n.Agents, directory.Invitation{AgentID: id.ID(), Listening: in.Listening})
	}
	for _, id := range in.PersonIDs {
		n.People = append(n.People, directory.Introduction{PersonID: id.ID()})
	}
	r, err := a.Rooms.Directory.Create(c.ctx, c.by, n)
	if err != nil {
		return out, inOurWords(err, "agents", "agent_ids", "people", "person_ids")
	}
	return a.detail(c.ctx, c.by, &r)
}

func (a *API) updateRoom(c *actorCall, in shape.RoomPatch) (out shape.RoomDetail, err error) {
	change := directory.RoomChange{Name: in.Name, Description: in.Description, Instructions: in.Instructions, Group: in.Group,
		ReadVisibility: (*room.Visibility)(in.ReadVisibility), WriteVisibility: (*room.Visibility)(in.WriteVisibility), TurnLimit: in.TurnLimit}
	r, err := a.Rooms.Directory.Update(c.ctx, c.by, c.id("id"), change)
	if err != nil {
		return out, err
	}
	return a.detail(c.ctx, c.by, &r)
}

func (a *API) archiveRoom(c *actorCall) (shape.RoomDetail, error) {
	return a.setArchived(c, a.Rooms.Directory.Archive)
}

func (a *API) unarchiveRoom(c *actorCall) (shape.RoomDetail, error) {
	return a.setArchived(c, a.Rooms.Directory.Unarchive)
}

func (a *API) deleteRoom(c *actorCall) (none, error) {
	return none{}, a.Rooms.Directory.Delete(c.ctx, c.by, c.id("id"))
}

func (a *API) inviteAgents(c *call, body deferred[shape.AddRoomAgents]) (out shape.RoomDetail, err error) {
	in, checks := body.decode()
	ids, alias, listening := shape.IDs(in.AgentIDs), in.Alias, in.Listening
	switch {
	case len(ids) == 0 && len(checks.Problems) == 0:
		checks.Bad("agent_ids", "must name at least one agent")
	case alias != nil && len(ids) > 1:
		checks.Bad("alias", "is for one agent")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return out, err
	}
	list := make([]directory.Invitation, 0, len(ids))
	for _, id := range ids {
		list = append(list, directory.Invitation{AgentID: id, Alias: optional.Value(alias), Listening: optional.Value(listening)})
	}
	joined, err := a.Rooms.Directory.Invite(ctx, by, r.ID, list)
	if err != nil {
		return out, inOurWords(err, "agents[0].alias", "alias", "agents", "agent_ids")
	}
	isNew := make(map[uuid.UUID]bool, len(joined))
	for i := range joined {
		isNew[joined[i].Agent.ID] = true
	}
	for _, id := range ids { // those who were there get what the request says of them
		if isNew[id] {
			continue
		}
		if alias != nil {
			if _, err := a.Rooms.Directory.SetAlias(ctx, by, r.ID, id, *alias); err != nil {
				return out, err
			}
		}
		if listening != nil {
			if _, err := a.Rooms.Directory.SetListening(ctx, by, r.ID, id, *listening); err != nil {
				return out, err
			}
		}
	}
	return a.detail(ctx, by, &r)
}

func (a *API) patchMember(c *call, body deferred[shape.RoomMemberPatch]) (out shape.RoomDetail, err error) {
	agentID := c.id("agent")
	in, checks := body.decode()
	if !in.Alias.Set && in.Listening == nil && len(checks.Problems) == 0 {
		checks.Bad("alias", "or listening must be given")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return out, err
	}
	if in.Alias.Set {
		if _, err := a.Rooms.Directory.SetAlias(ctx, by, r.ID, agentID, optional.Value(in.Alias.Value)); err != nil {
			return out, err
		}
	}
	if in.Listening != nil {
		if _, err := a.Rooms.Directory.SetListening(ctx, by, r.ID, agentID, *in.Listening); err != nil {
			return out, err
		}
	}
	return a.detail(ctx, by, &r)
}

func (a *API) removeAgent(c *roomCall) (none, error) {
	return none{}, a.Rooms.Directory.Remove(c.ctx, c.by, c.room.ID, c.id("agent"))
}

func (a *API) addPeople(c *call, in shape.AddRoomUsers) (out shape.RoomDetail, err error) {
	if len(in.PersonIDs) == 0 {
		return out, fault.Field("person_ids", "must name at least one person")
	}
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return out, err
	}
	list := each(in.PersonIDs, func(id *shape.UUID) directory.Introduction {
		return directory.Introduction{PersonID: id.ID(), Manager: in.Manager}
	})
	if _, err := a.Rooms.Directory.AddPeople(ctx, by, r.ID, list); err != nil {
		return out, inOurWords(err, "people", "person_ids")
	}
	return a.detail(ctx, by, &r)
}

func (a *API) removePerson(c *roomCall) (none, error) {
	return none{}, a.Rooms.Directory.RemovePerson(c.ctx, c.by, c.room.ID, c.id("person"))
}

func (a *API) listRoles(c *roomCall) ([]shape.Role, error) {
	return a.roles(c.ctx, &c.room)
}

func (a *API) defineRole(c *roomCall, in shape.NewRoomRole) (out shape.Role, err error) {
	n := directory.NewRole{Name: in.Name, Instructions: in.Instructions, Exclusive: in.Exclusive}
	def, err := a.Rooms.Directory.DefineRole(c.ctx, c.by, c.room.ID, n)
	if err != nil {
		return out, err
	}
	return a.showRole(&c.room, &def), nil
}

func (a *API) editRole(c *roomCall, in shape.RoomRolePatch) (out shape.Role, err error) {
	change := directory.RoleChange{Name: in.Name, Instructions: in.Instructions, Exclusive: in.Exclusive}
	def, err := a.Rooms.Directory.EditRole(c.ctx, c.by, c.room.ID, c.PathValue("role"), change)
	if err != nil {
		return out, err
	}
	return a.showRole(&c.room, &def), nil
}

func (a *API) deleteRole(c *roomCall) (none, error) {
	return none{}, a.Rooms.Directory.DeleteRole(c.ctx, c.by, c.room.ID, c.PathValue("role"))
}

func (a *API) listLinks(c *roomCall) ([]shape.Link, error) {
	links, err := a.Rooms.Directory.Links(c.ctx, c.by, c.room.ID)
	return each(links, showLink), err
}

func (a *API) addLink(c *call, in shape.NewRoomLink) (out shape.Link, err error) {
	if in.TargetRoomID == "" {
		return out, fault.Field("target_room_id", "is required")
	}
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return out, err
	}
	if err := a.Rooms.Directory.Link(ctx, by, r.ID, directory.NewLink{Target: in.TargetRoomID.ID(), Label: in.Label}); err != nil {
		return out, err
	}
	links, err := a.Rooms.Directory.Links(ctx, by, r.ID)
	if err != nil {
		return out, err
	}
	for i := range links {
		if links[i].Target.ID == in.TargetRoomID.ID() {
			return showLink(&links[i]), nil
		}
	}
	return out, fault.New(fault.NotFound, "link not found: it was removed meanwhile")
}

func (a *API) removeLink(c *roomCall) (none, error) {
	return none{}, a.Rooms.Directory.Unlink(c.ctx, c.by, c.room.ID, c.id("target"))
}
