package room

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// RoomVisible reports whether the room is there and the actor may read it, is in it, or has an owner who is.
func RoomVisible(tx store.Reader, by Actor, id uuid.UUID) (visible bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM rooms r WHERE (`+VisibleSQL+` OR ?) AND r.id = ? AND r.deleted_at IS NULL)`,
		append(VisibleArgs(by), by.Admin, id)...).Scan(&visible)
	return visible, err
}

// VisibleSQL holds for the rooms r that somebody who is no admin may know of. It takes VisibleArgs.
const VisibleSQL = `(NOT ? AND (r.read_visibility = 'public' OR r.owner_no = ?)
	OR EXISTS (SELECT 1 FROM room_members m WHERE m.room_no = r.room_no AND m.room_agent_no = ?)
	OR EXISTS (SELECT 1 FROM room_people m WHERE m.room_no = r.room_no AND m.person_no = ?))`

// VisibleArgs are the arguments of VisibleSQL.
func VisibleArgs(by Actor) []any {
	agent := int64(0)
	if by.Kind == KindAgent {
		agent = by.No
	}
	return []any{by.Guest, by.OwnerNo, agent, by.OwnerNo}
}

// AgentVisibleSQL holds for the agents a that somebody may know of: all of them, but for a guest only those in their rooms. It
// takes the actor's Guest and OwnerNo.
const AgentVisibleSQL = `(NOT ? OR a.room_agent_no IN
	(SELECT m.room_agent_no FROM room_people me JOIN room_members m ON m.room_no = me.room_no WHERE me.person_no = ?))`
