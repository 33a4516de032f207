package access

import (
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
)

// PublicRooms is the resource of routes that can leave private rooms out. It is read-only, and rooms:read implies it.
const PublicRooms = "public-rooms"

const (
	scopePublicRooms = PublicRooms + ":read"
	scopeAllRooms    = "rooms:read"
)

// The choices of LimitRooms.
const (
	RoomsNone   = "none"
	RoomsPublic = "public"
	RoomsAll    = "all"
)

// LimitRooms returns the scopes with their access to rooms replaced by the choice. The result is never empty, because a new key
// without scopes gets all of its role's.
func LimitRooms(scopes []string, rooms string) ([]string, error) {
	others := slices.DeleteFunc(slices.Clone(scopes), func(s string) bool { return s == scopePublicRooms || strings.HasPrefix(s, "rooms:") })
	switch {
	case rooms == RoomsAll:
		return withAllRooms(scopes), nil
	case rooms != RoomsNone && rooms != RoomsPublic:
		return nil, fault.Field("rooms", "must be none, public or all")
	case slices.Contains(scopes, scopeAll):
		return nil, fault.Field("rooms", "the scope %s includes all rooms; list the scopes that the key needs instead", scopeAll)
	case rooms == RoomsPublic:
		return append(others, scopePublicRooms), nil
	case len(others) == 0:
		return nil, fault.Field("rooms", "must leave the key at least one scope")
	}
	return others, nil
}

func withAllRooms(scopes []string) []string {
	if hasScope(scopes, "rooms", false) {
		return scopes
	}
	return append(slices.DeleteFunc(slices.Clone(scopes), func(s string) bool { return s == scopePublicRooms }), scopeAllRooms)
}

// PublicRoomsOnly reports whether private rooms are hidden from the principal, whoever it acts as in rooms.
func (p Principal) PublicRoomsOnly() bool {
	return p.Kind != KindPerson && Authorize(p, "rooms", false, Viewer, nil) != nil
}

// ReadsPrivateRooms reports whether the key is valid and reaches private rooms: all of them, or for a personal key its user's.
func (k APIKey) ReadsPrivateRooms(now time.Time) bool {
	return k.validAt(now) && k.ProjectID == nil && hasScope(k.Scopes, "rooms", false)
}
