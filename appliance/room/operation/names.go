package operation

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
)

// findRoom reads a room's id or its exact name. Names are not unique. The agent's own active rooms come first, so that a
// namesake elsewhere does not get in its way.
func (r *request) findRoom(field, idOrName string) (uuid.UUID, error) {
	if run := r.Agent.Run; run != nil {
		return ownRoom(run, field, idOrName)
	}
	if id, err := parseID(field, idOrName); err == nil {
		return id, nil
	}
	other := func(m room.Room) bool { return m.Name != idOrName }
	rooms, err := r.svc.Directory.RoomsOf(r.ctx, r.Agent.No, false)
	if rooms = slices.DeleteFunc(rooms, other); err == nil && len(rooms) == 0 {
		rooms, err = r.svc.Directory.Rooms(r.ctx, r.actor, directory.Filter{IncludeArchived: true})
		rooms = slices.DeleteFunc(rooms, other)
	}
	switch {
	case err != nil:
		return uuid.Nil, err
	case len(rooms) == 0:
		return uuid.Nil, fault.Field(field, "must be an id or the name of a room; none is called %.80q, see list_rooms", idOrName)
	case len(rooms) > 1:
		return uuid.Nil, fault.Field(field, "%d rooms are called %.80q; give the id from list_all_rooms", len(rooms), idOrName)
	}
	return rooms[0].ID, nil
}

// RoomOf finds where a tool that is not in the table acts: in the agent's room of that id or name, or with "" in the one that the
// call is bound to.
func (t *Table) RoomOf(ctx context.Context, c Call, idOrName string) (room.Ref, error) {
	r := &request{Table: t, ctx: ctx, Call: c, actor: c.Agent.Actor()}
	if idOrName == "" {
		ref, err := r.locate()
		return ref, refusal(err)
	}
	id, err := r.findRoom("room_id", idOrName)
	if err != nil {
		return room.Ref{}, err
	}
	m, err := r.memberRoom(id)
	return m.Ref(), err
}
