package shape

import "strings"

// SetupAct is a principal's part in a Setup.
type SetupAct struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Created bool   `json:"created"` // false: it only changed the thing
	At      Time   `json:"at"`
}

// Setup is something that acts later, such as a webhook, a schedule or a policy.
type Setup struct {
	Kind          string    `json:"kind"`
	ID            string    `json:"id"`
	Name          string    `json:"name"`
	Detail        string    `json:"detail"`
	Project       *string   `json:"project"`         // slug
	By            *SetupAct `json:"by"`              // null: unknown
	LastChangedBy *SetupAct `json:"last_changed_by"` // null unless somebody else changed it afterwards
	Action        string    `json:"action"`          // what disables it: disable, cancel, revoke, remove, rotate, restore or delete
	Blocked       *string   `json:"blocked"`         // why this caller cannot disable it here
	Error         *string   `json:"error,omitempty"` // why this request did not
}

// KindText is the kind in words.
func (s Setup) KindText() string {
	return strings.NewReplacer("api_", "API ", "_", " ").Replace(s.Kind)
}

// Effect says what disabling it does, in a phrase.
func (s Setup) Effect() string {
	switch s.Action {
	case "revoke", "remove", "delete":
		return s.Action + " it for good"
	case "rotate":
		return "invalidate its key and disconnect it"
	case "restore":
		return "restore the content from the trash"
	}
	return s.Action + " it"
}

// Setups is what a key or a user has set up and what still acts.
type Setups struct {
	Name     string  `json:"name"` // of the key or user
	Items    []Setup `json:"items"`
	Unknown  []Setup `json:"unknown"`  // may be theirs too: the maker is not on record
	Hidden   int     `json:"hidden"`   // further ones of both lists, which the caller may not see
	Disabled []Setup `json:"disabled"` // by this request
}
