package shape

import "encoding/json"

// RoomAgentsQuery filters the list of room agents.
type RoomAgentsQuery struct {
	Room UUID `json:"room" doc:"Only the agents of this room, with their status in it"`
}

// NewRoomAgent registers a room agent.
type NewRoomAgent struct {
	Name            string  `json:"name" check:"required" limit:"min=1,max=200" doc:"Lower-case letters, digits and ._-"`
	Description     string  `json:"description,omitzero" limit:"bytes=16384"`
	Type            string  `json:"type,omitzero" limit:"enum=claude-code|codex|opencode|antigravity|cursor"`
	ConnectionModel string  `json:"connection_model,omitzero" limit:"enum=session_addressable|session_passive|auto_session|always_on"`
	DisplayName     *string `json:"display_name,omitzero" limit:"max=200"`
	IconURL         *string `json:"icon_url,omitzero" limit:"bytes=2048" doc:"An http or https URL"`
	OwnerID         UUID    `json:"owner_id,omitzero" doc:"Default: the caller, or the operator user for a non-personal key"`
	Open            bool    `json:"open,omitzero" doc:"Let everybody except guests address it"`
	Overwrite       bool    `json:"overwrite,omitzero" doc:"Give an existing agent of this name and owner a new key and profile"`

	IntegrationProfile json.RawMessage `json:"integration_profile,omitzero" limit:"type=object,bytes=65536" doc:"As in the rooms protocol"`
}

// RoomAgentPatch changes a room agent.
type RoomAgentPatch struct {
	Watched bool `json:"watched" check:"required" doc:"Report it when it goes offline"`
}

// SetAgentPolicy replaces the rules for who may address an agent.
type SetAgentPolicy struct {
	Policy json.RawMessage `json:"policy" limit:"required,nullable,type=object,reserve=6291456" doc:"null allows everybody"`
}

// RegistrationKeysQuery filters the list of registration keys.
type RegistrationKeysQuery struct {
	IncludeRevoked bool `json:"include_revoked"`
	PersonID       UUID `json:"person_id" doc:"Only this user's keys"`
}

// NewRegistrationKey creates a key that registers room agents.
type NewRegistrationKey struct {
	Kind     string `json:"kind,omitzero" limit:"enum=registration|bootstrap" doc:"Default: registration"`
	Label    string `json:"label" limit:"max=200"`
	PersonID UUID   `json:"person_id,omitzero" doc:"Owner of the agents it registers. Default: the caller, or the operator user"`
}

// ConnectionsQuery filters the list of connections.
type ConnectionsQuery struct {
	Agent UUID `json:"agent"`
}
