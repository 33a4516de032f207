package shape

import (
	"signalbox/appliance/room"
)

// Connection is a live connection of a room agent.
type Connection struct {
	ID            string      `json:"id"`
	ConnectionID  string      `json:"connection_id" doc:"Same as id"`
	Agent         Named       `json:"agent"`
	Scope         string      `json:"scope"`
	Filter        string      `json:"filter"`
	SpawnCapable  bool        `json:"spawn_capable"`
	Cursor        int64       `json:"cursor" doc:"Last event sent or skipped"`
	Processed     int64       `json:"processed" doc:"Last event acknowledged by the client"`
	Head          int64       `json:"head" doc:"The agent's newest event"`
	Lag           int64       `json:"lag" doc:"head minus cursor"`
	Generation    int64       `json:"generation"`
	Claims        []Named     `json:"claims"`
	Placements    []Placement `json:"placements"`
	Transport     string      `json:"transport"`
	Attached      bool        `json:"attached"`
	Held          bool        `json:"held"`
	LastBeatAt    Time        `json:"last_beat_at"`
	LastBeatAgeMS int64       `json:"last_beat_age_ms"`
	Beats         int64       `json:"beats"`
	Protocol      int         `json:"protocol" doc:"Negotiated revision"`
	Declared      *int        `json:"declared" doc:"The client's newest revision; null if it declared none"`
	Client        *string     `json:"client"`
	ClientVersion *string     `json:"client_version"`
	OpenedAt      Time        `json:"opened_at"`
	AttachedAt    Time        `json:"attached_at"`
	RoleLease     *RoleLease  `json:"role_lease"`
}

// Placement is the room that a session of a connection is in.
type Placement struct {
	SessionID string `json:"session_id"`
	RoomID    string `json:"room_id"`
	RoomName  string `json:"room_name"`
}

// RoleLease is the role that a connection holds.
type RoleLease struct {
	RoomID   string `json:"room_id"`
	RoomName string `json:"room_name"`
	Role     string `json:"role"`
}

// RoomAgent is an agent of rooms: what it is, who may address it, and how it stands now, in one room or overall.
type RoomAgent struct {
	ID              string                   `json:"id"`
	Name            string                   `json:"name"`
	DisplayName     *string                  `json:"display_name"`
	IconURL         *string                  `json:"icon_url"`
	Description     string                   `json:"description"`
	Owner           *Named                   `json:"owner"`
	Type            *string                  `json:"type"`
	ConnectorType   string                   `json:"connector_type"`
	ConnectionModel string                   `json:"connection_model"`
	Commands        room.CommandCapabilities `json:"command_capabilities"`
	Status          string                   `json:"status"`
	Connections     int                      `json:"connections"`
	Watched         bool                     `json:"watched" doc:"It needs attention when it goes offline"`
	Hearing
	Policy    Opaque `json:"policy"`
	KeySetAt  Time   `json:"key_set_at"`
	CreatedAt Time   `json:"created_at"`
	UpdatedAt Time   `json:"updated_at"`
}

// RoomAgentDetail is an agent with the rooms it is in.
type RoomAgentDetail struct {
	RoomAgent
	Rooms []AgentRoom `json:"rooms"`
	Notes []string    `json:"notes,omitempty" doc:"Why its recent requests were rejected"`

	Failures []FailedRun `json:"failures,omitempty" doc:"Its last failed run in each room since the server started; for its owner and admins"`
}

// FailedRun is why a runner's program gave no reply.
type FailedRun struct {
	RoomID    string `json:"room_id"`
	RoomName  string `json:"room_name"`
	MessageID string `json:"message_id"`
	At        Time   `json:"at"`
	Reason    string `json:"reason"`
	Detail    string `json:"detail" doc:"The exit status and the end of the output, with secrets masked"`
}

// AgentRoom is a room of an agent, and what the agent hears there.
type AgentRoom struct {
	ID        string       `json:"id"`
	Name      string       `json:"name"`
	Alias     *string      `json:"alias"`
	Listening bool         `json:"listening"`
	Status    string       `json:"status"`
	ReactsTo  string       `json:"reacts_to"`
	Deaf      []DeafReason `json:"deaf"`
}

// RegisteredAgent is the one answer that holds an agent's key.
type RegisteredAgent struct {
	Agent   RoomAgentDetail `json:"agent"`
	APIKey  string          `json:"api_key"`
	Rotated bool            `json:"rotated"`
}

// AgentPolicy says who may address an agent.
type AgentPolicy struct {
	AgentID        string   `json:"agent_id"`
	Addressable    string   `json:"addressable" doc:"everybody, owner or some"`
	ExceptGuests   bool     `json:"except_guests,omitzero" doc:"Although addressable is everybody, a guest needs a rule of their own"`
	OwnerOnly      bool     `json:"owner_only"`
	OpenCommand    *string  `json:"open_command"`
	Policy         Opaque   `json:"policy"`
	PolicyWarnings []string `json:"policy_warnings,omitempty" doc:"Rules that allow more than they seem to"`
}

// RegistrationKey is a key that registers agents, without the key.
type RegistrationKey struct {
	ID        string `json:"id"`
	Kind      string `json:"kind"`
	Label     string `json:"label"`
	Person    *Named `json:"person"`
	CreatedAt Time   `json:"created_at"`
	RevokedAt *Time  `json:"revoked_at"`
}

// MintedRegistrationKey is a new registration key with its text, which is shown once.
type MintedRegistrationKey struct {
	RegistrationKey
	Key string `json:"key"`
}

// Admitted is a sender, and whether a policy lets it through.
type Admitted struct {
	Kind     string `json:"kind"`
	ID       string `json:"id"`
	Name     string `json:"name"`
	Admitted bool   `json:"admitted"`
}

// RoomPolicy is an agent's policy applied to those in one room.
type RoomPolicy struct {
	AgentID        string     `json:"agent_id"`
	Name           string     `json:"name"`
	Addressable    string     `json:"addressable" doc:"everybody, owner or some"`
	OpenCommand    *string    `json:"open_command"`
	Senders        []Admitted `json:"senders"`
	PolicyWarnings []string   `json:"policy_warnings,omitempty"`
}

// RoomPolicies says who may address each agent of a room.
type RoomPolicies struct {
	RoomID string       `json:"room_id"`
	Agents []RoomPolicy `json:"agents"`
}
