package room

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// RoomVisible reports whether the room is there and the actor may read it, is in it, or has an owner who is.
func RoomVisible(tx store.Reader, by Actor, id uuid.UUID) (visible bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM rooms r WHERE `+VisibleSQL+` AND r.id = ? AND r.deleted_at IS NULL)`,
		append(VisibleArgs(by), id)...)
}

const publicSQL = `r.read_visibility = 'public' AND r.channel_type = 'channel_public'`

// VisibleSQL holds for the rooms r that somebody may know of. It takes VisibleArgs.
const VisibleSQL = `(NOT ? OR ` + publicSQL + `) AND (? OR NOT ? AND (r.read_visibility = 'public' OR r.owner_no = ?)
	OR EXISTS (SELECT 1 FROM room_members m WHERE m.room_no = r.room_no AND m.room_agent_no = ?)
	OR EXISTS (SELECT 1 FROM room_people m WHERE m.room_no = r.room_no AND m.person_no = ?))`

// VisibleArgs are the arguments of VisibleSQL.
func VisibleArgs(by Actor) []any {
	agent := int64(0)
	if by.Kind == KindAgent {
		agent = by.No
	}
	return []any{by.PublicOnly, by.Admin, by.Guest, by.OwnerNo, agent, by.OwnerNo}
}

// NotClosedSQL holds for the rooms r for which Room.ClosedTo does not. It takes the actor's PublicOnly.
const NotClosedSQL = `(NOT ? OR ` + publicSQL + ` AND r.write_visibility = 'public')`

// MessagesReadableSQL holds for the rooms r whose messages a user may read. It takes the actor's PublicOnly, Admin and No.
const MessagesReadableSQL = NotClosedSQL + ` AND (? OR EXISTS (SELECT 1 FROM room_people m WHERE m.room_no = r.room_no AND m.person_no = ?))`

// AgentVisibleSQL holds for the agents a that somebody may know of: all of them, but for a guest only those in their rooms. It
// takes the actor's Guest and OwnerNo.
const AgentVisibleSQL = `(NOT ? OR a.room_agent_no IN
	(SELECT m.room_agent_no FROM room_people me JOIN room_members m ON m.room_no = me.room_no WHERE me.person_no = ?))`
