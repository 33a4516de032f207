package shape

import (
	"slices"
	"strings"
)

// SetupAct is a principal's part in a Setup.
type SetupAct struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Kind    string `json:"kind" doc:"user, api_key or registration_key; empty for the admin socket"`
	Created bool   `json:"created" doc:"false: it only changed the thing"`
	At      Time   `json:"at"`
}

// Who is the principal's kind and name, since a key may be named like a user.
func (a SetupAct) Who() string { return strings.TrimSpace(kindWords.Replace(a.Kind) + " " + a.Name) }

var kindWords = strings.NewReplacer("api_", "API ", "_", " ")

// Setup is something that acts later, such as a webhook, a schedule or a policy.
type Setup struct {
	Kind          string    `json:"kind"`
	ID            string    `json:"id"`
	Name          string    `json:"name"`
	Detail        string    `json:"detail"`
	Project       *string   `json:"project" doc:"Slug"`
	By            *SetupAct `json:"by" doc:"null: unknown"`
	LastChangedBy *SetupAct `json:"last_changed_by" doc:"null unless somebody else changed it afterwards"`
	Action        string    `json:"action" doc:"What disables it: disable, cancel, revoke, remove, rotate or restore"`
	Blocked       *string   `json:"blocked" doc:"Why this caller cannot disable it here"`
	Error         *string   `json:"error,omitempty" doc:"Why this request did not disable it"`
}

// KindText is the kind in words.
func (s Setup) KindText() string { return kindWords.Replace(s.Kind) }

// Effect says what disabling it does, in a phrase.
func (s Setup) Effect() string {
	switch s.Action {
	case "revoke", "remove":
		return s.Action + " it permanently"
	case "rotate":
		return "invalidate its key and disconnect it"
	case "restore":
		return "restore the content from the trash"
	}
	return s.Action + " it"
}

// Setups is what a key or a user has set up and what still acts.
type Setups struct {
	Name     string  `json:"name" doc:"Of the key or user"`
	Items    []Setup `json:"items"`
	Unknown  []Setup `json:"unknown" doc:"Possibly theirs: the creator was not recorded"`
	Hidden   int     `json:"hidden" doc:"Number of items that the caller may not see"`
	Disabled []Setup `json:"disabled" doc:"By this request"`
}

// Add merges in the list of another key. What both have is listed once.
func (s *Setups) Add(other Setups) {
	merge := func(have, more []Setup) []Setup {
		ids := map[string]bool{}
		for _, it := range have {
			ids[it.ID] = true
		}
		return append(have, slices.DeleteFunc(slices.Clone(more), func(it Setup) bool { return ids[it.ID] })...)
	}
	s.Items, s.Unknown, s.Disabled = merge(s.Items, other.Items), merge(s.Unknown, other.Unknown), merge(s.Disabled, other.Disabled)
	s.Hidden += other.Hidden
	if s.Name != "" && other.Name != "" {
		s.Name += ", "
	}
	s.Name += other.Name
}

// Empty reports whether nothing is active, not even what the caller may not see.
func (s Setups) Empty() bool { return len(s.Items)+len(s.Unknown)+s.Hidden == 0 }
