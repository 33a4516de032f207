package operation

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room/directory"
)

var linkOperations = []operation{{
	name: "list_linked_rooms", group: "links", effect: Reads,
	description: "List the rooms that a room points to. Returns a list of {target_room_id, target_room_name, " +
		"target_room_description, label, access, access_note?}; access is member when you can connect_to_room there, else " +
		"not_member with a note.",
	args:   []arg{{"room_id", text, false, nil, roomHelp}},
	result: "`[{target_room_id, target_room_name, target_room_description, label, access, access_note?}]`",
	run: func(r *request) (any, error) {
		id, err := r.roomID("room_id")
		if err != nil {
			return nil, err
		}
		return r.linkedRooms(id)
	},
}, {
	name: "link_rooms", group: "links", effect: Overwrites,
	description: "Point from a room you may write to to another that you may look at. Linking again changes the label. " +
		"Returns {room_id, target_room_id, target_room_name, target_room_description, label}.",
	args: []arg{{"target_room_id", text, true, nil, "Id or name of the room to point to."},
		{"label", text, false, "", "What the other room is to this one."},
		{"source_room_id", text, false, nil, roomHelp}},
	aliases: map[string]string{"source_room_id": "room_id"},
	result:  "`{room_id, target_room_id, target_room_name, target_room_description, label}`", run: (*request).linkRooms,
}, {
	name: "unlink_rooms", group: "links", effect: Overwrites,
	description: "Remove a link from a room you may write to. Returns {ok, room_id, target_room_id, unlinked}.",
	args: []arg{{"target_room_id", text, true, nil, "Id or name of the room pointed to."},
		{"source_room_id", text, false, nil, roomHelp}},
	aliases: map[string]string{"source_room_id": "room_id"},
	result:  "`{ok, room_id, target_room_id, unlinked: true}`", run: (*request).unlinkRooms,
}}

// The values of access (rooms H.4).
const (
	accessMember    = "member"
	accessNotMember = "not_member"
)

type linkedRoom struct {
	ID          uuid.UUID `json:"target_room_id"`
	Name        string    `json:"target_room_name"`
	Description string    `json:"target_room_description"`
	Label       string    `json:"label"`
	Access      string    `json:"access"`
	Note        string    `json:"access_note,omitempty"`
}

// linkedRooms are the links of a room as the agent sees them. A run sees none, since they describe other rooms.
func (r *request) linkedRooms(id uuid.UUID) ([]linkedRoom, error) {
	if r.Agent.Run != nil {
		return []linkedRoom{}, nil
	}
	list, err := r.svc.Directory.Links(r.ctx, r.actor, id)
	if err != nil {
		return nil, err
	}
	out := make([]linkedRoom, len(list))
	for i, l := range list {
		out[i] = linkedRoom{ID: l.Target.ID, Name: l.Target.Name, Description: l.Target.Description, Label: l.Label, Access: accessMember}
		if !l.Member {
			out[i].Access, out[i].Note = accessNotMember, "You are not a member of this room; ask somebody in it to "+
				"invite you."
		}
	}
	return out, nil
}

type link struct {
	RoomID      uuid.UUID `json:"room_id"`
	Target      uuid.UUID `json:"target_room_id"`
	Name        string    `json:"target_room_name"`
	Description string    `json:"target_room_description"`
	Label       string    `json:"label"`
}

func (r *request) linkRooms() (any, error) {
	target, err := r.id("target_room_id")
	if err != nil {
		return nil, err
	}
	label := r.text("label")
	id, err := r.roomID("source_room_id")
	if err != nil {
		return nil, err
	}
	to, err := r.svc.Directory.Room(r.ctx, r.actor, target)
	if err != nil && !fault.Is(err, fault.NotFound) { // Link refuses that one, naming the field
		return nil, err
	}
	return link{id, target, to.Name, to.Description, label},
		r.svc.Directory.Link(r.ctx, r.actor, id, directory.NewLink{Target: target, Label: label})
}

type unlinked struct {
	OK       bool      `json:"ok"`
	RoomID   uuid.UUID `json:"room_id"`
	Target   uuid.UUID `json:"target_room_id"`
	Unlinked bool      `json:"unlinked"`
}

func (r *request) unlinkRooms() (any, error) {
	target, err := r.id("target_room_id")
	if err != nil {
		return nil, err
	}
	id, err := r.roomID("source_room_id")
	if err != nil {
		return nil, err
	}
	return unlinked{true, id, target, true}, r.svc.Directory.Unlink(r.ctx, r.actor, id, target)
}
