package operation

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
)

// findRoom reads a room's id or its exact name. Names are not unique. The agent's own active rooms come first, so that a
// namesake elsewhere does not get in its way.
func (r *request) findRoom(field, idOrName string) (uuid.UUID, error) {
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
