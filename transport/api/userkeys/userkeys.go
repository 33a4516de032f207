// Package userkeys lists and revokes the keys of one user through the REST API. A new password does not end them, so the console
// and the command line offer that with every reset.
package userkeys

import (
	"cmp"
	"fmt"
	"net/url"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// The kinds of keys.
const (
	APIKey          = "api_key"
	RegistrationKey = "registration_key"
)

// Key is a key that is not revoked, or was revoked just now.
type Key struct {
	Kind       string      `json:"kind"`
	ID         string      `json:"id"`
	Name       string      `json:"name"`
	CreatedAt  shape.Time  `json:"created_at"`
	LastUsedAt *shape.Time `json:"last_used_at"` // not recorded for registration keys
	Revoked    bool        `json:"revoked"`
}

// Label is the key's kind and name.
func (k Key) Label() string {
	if k.Kind == APIKey {
		return "API key " + k.Name
	}
	return "registration key " + cmp.Or(k.Name, "without a label")
}

func (k Key) path() string {
	if k.Kind == APIKey {
		return "/api-keys/" + k.ID
	}
	return "/registration-keys/" + k.ID
}

// List is what acts for a user without their password.
type List struct {
	Keys []Key `json:"keys"`
	// RoomAgents each have a key, which can be rotated but not revoked.
	RoomAgents []shape.Named `json:"room_agents"`
	// Gaps says what the caller may not list.
	Gaps []string `json:"gaps"`
}

// Of lists the keys of the user with this id. get reads a route of the API as the caller.
func Of(user string, get func(path string, query url.Values, out any) error) (List, error) {
	l := List{Keys: []Key{}, RoomAgents: []shape.Named{}, Gaps: []string{}}
	var (
		apiKeys          []shape.APIKey
		registrationKeys []shape.RegistrationKey
		agents           []shape.RoomAgent
	)
	for _, source := range []struct {
		what, path string
		query      url.Values
		into       any
	}{
		{"API keys", "/api-keys", nil, &apiKeys},
		{"registration keys", "/registration-keys", bind.Values(shape.RegistrationKeysQuery{PersonID: shape.UUID(user)}), &registrationKeys},
		{"room agents", "/room-agents", nil, &agents},
	} {
		if err := get(source.path, source.query, source.into); fault.Is(err, fault.Forbidden) {
			l.Gaps = append(l.Gaps, "you may not list their "+source.what)
		} else if err != nil {
			return l, err
		}
	}
	theirs := func(owner *shape.Named) bool { return owner != nil && owner.ID == user }
	for _, k := range apiKeys {
		if theirs(k.Person) {
			l.Keys = append(l.Keys, Key{Kind: APIKey, ID: k.ID, Name: k.Name, CreatedAt: k.CreatedAt, LastUsedAt: k.LastUsedAt})
		}
	}
	for _, k := range registrationKeys {
		if theirs(k.Person) {
			l.Keys = append(l.Keys, Key{Kind: RegistrationKey, ID: k.ID, Name: k.Label, CreatedAt: k.CreatedAt})
		}
	}
	for _, a := range agents {
		if theirs(a.Owner) {
			l.RoomAgents = append(l.RoomAgents, shape.Named{ID: a.ID, Name: a.Name})
		}
	}
	return l, nil
}

// Revoke revokes the keys in turn and marks them, until one fails. remove sends DELETE to a route. The key with the caller's
// own id goes last, because nothing can be revoked after it.
func Revoke(keys []Key, caller string, remove func(path string) error) error {
	for _, own := range []bool{false, true} {
		for i, k := range keys {
			if (k.ID == caller) != own {
				continue
			}
			if err := remove(k.path()); err != nil {
				return fmt.Errorf("revoke %s: %w", k.Label(), err)
			}
			keys[i].Revoked = true
		}
	}
	return nil
}
