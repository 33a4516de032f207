package shape

// RoomGrant lets a room agent read a project or the archive in one room.
type RoomGrant struct {
	ID            string  `json:"id"`
	Agent         Named   `json:"agent"`
	Room          *Named  `json:"room" doc:"Null if the caller may not know of the room"`
	Project       *string `json:"project" doc:"Slug; null for the archive"`
	CreatedBy     string  `json:"created_by"`
	CreatedByName *string `json:"created_by_name"`
	CreatedAt     Time    `json:"created_at"`
}

// Target says what is granted.
func (g RoomGrant) Target() string {
	if g.Project == nil {
		return "the archive"
	}
	return "project " + *g.Project
}

// RoomName is the name of the room, as far as the caller may know it.
func (g RoomGrant) RoomName() string {
	if g.Room == nil {
		return "a room that you cannot see"
	}
	return g.Room.Name
}

// RoomGrantsQuery filters grants.
type RoomGrantsQuery struct {
	Agent UUID `json:"agent"`
}

// NewRoomGrants asks for one grant in each room.
type NewRoomGrants struct {
	AgentID UUID   `json:"agent_id" check:"required"`
	RoomIDs []UUID `json:"room_ids" check:"max=100" limit:"required,min=1" doc:"Rooms that the agent is in"`
	Project string `json:"project,omitzero" check:"max=50" doc:"Slug; give either this or archive"`
	Archive bool   `json:"archive,omitzero"`
}
