package operation

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
)

// A run is confined to its room, or whoever mentions the agent could learn what it knows and is granted elsewhere. So it has the
// bound operations, and these, which read nothing beyond the room that findRoom gives them.
var unboundForRuns = []string{"list_rooms", "connect_to_room", "read_context", "get_role_detail", "list_references"}

func (op *operation) forRuns() bool {
	return op.bound && !op.leases || slices.Contains(unboundForRuns, op.name)
}

// ownRoom is findRoom for a run. Its refusal is the same whether or not another room exists.
func ownRoom(run *room.RunScope, field, idOrName string) (uuid.UUID, error) {
	if id, _ := uuid.Parse(idOrName); id != run.Room.ID && idOrName != run.Room.Name {
		return uuid.Nil, fault.Field(field, "a run token works only in its own room, %q", run.Room.Name)
	}
	return run.Room.ID, nil
}
