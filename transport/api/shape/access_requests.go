package shape

// APIKeysQuery filters the list of API keys.
type APIKeysQuery struct {
	Revoked      bool `json:"revoked" doc:"List the revoked keys instead"`
	PrivateRooms bool `json:"private_rooms" doc:"Only keys that can read private rooms"`
}

// NewAPIKey creates an API key.
type NewAPIKey struct {
	Name          string   `json:"name" check:"required" limit:"min=1,max=200"`
	Role          *string  `json:"role,omitzero" limit:"enum=viewer|operator|admin|auditor" doc:"Required without scopes; default: the caller's"`
	Scopes        []string `json:"scopes,omitzero" check:"max=1000" limit:"max=64" doc:"Default: those of the role"`
	ProjectID     UUID     `json:"project_id,omitzero" doc:"Binds the key to one project"`
	ExpiresInDays *int     `json:"expires_in_days,omitzero" limit:"min=1,max=3650" doc:"Default: never"`
}

// NarrowAPIKey reduces a key's scopes.
type NarrowAPIKey struct {
	Scopes []string `json:"scopes" check:"required,max=1000" limit:"max=64" doc:"The scopes to keep"`
}

// RevokeKeyQuery says what happens to the keys that a revoked key created.
type RevokeKeyQuery struct {
	HandOver bool `json:"hand_over" doc:"Keep them, as if the caller had created them"`
}
