package room

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// NotFound is the one answer for a room that is not there and for one that the caller may not know of.
func NotFound(id uuid.UUID) error { return fault.New(fault.NotFound, "room %s not found", id) }

// RefuseOutsider returns the refusal to an actor that may know of the room, and NotFound to any other.
func RefuseOutsider(tx store.Reader, by Actor, id uuid.UUID, refusal error) error {
	switch visible, err := RoomVisible(tx, by, id); {
	case err != nil:
		return err
	case !visible:
		return NotFound(id)
	}
	return refusal
}
