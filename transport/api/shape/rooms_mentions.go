package shape

import (
	"strings"

	"signalbox/appliance/room"
)

// MayMention reports whether the item is a message that may have mentions.
func (i *Item) MayMention() bool {
	return i.Kind == string(room.ItemMessage) && strings.Contains(i.Body, "@")
}

// Mentionable returns the names that can be mentioned in the room.
func (r *RoomDetail) Mentionable() (names room.Mentionable) {
	for _, m := range r.Members {
		if names.Agents = append(names.Agents, m.Name); m.Alias != nil {
			names.Agents = append(names.Agents, *m.Alias)
		}
	}
	for _, p := range r.People {
		names.Users = append(names.Users, p.Name)
	}
	for _, role := range r.Roles {
		if len(role.HeldBy) > 0 {
			names.Agents = append(names.Agents, role.Name)
		} else {
			names.VacantRoles = append(names.VacantRoles, role.Name)
		}
	}
	return names
}
