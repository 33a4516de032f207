package operation

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
)

// ownRoom is findRoom for a run, which is confined to its room: otherwise whoever mentions the agent could learn what it knows and
// is granted elsewhere. The refusal is the same whether or not another room exists.
func ownRoom(run *room.RunScope, field, idOrName string) (uuid.UUID, error) {
	if id, _ := uuid.Parse(idOrName); id != run.Room.ID && idOrName != run.Room.Name {
		return uuid.Nil, fault.Field(field, "a run token works only in its own room, %q", run.Room.Name)
	}
	return run.Room.ID, nil
}
