package shape

import (
	"strings"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
)

// MayMention reports whether the item is a message that may have mentions.
func (i *Item) MayMention() bool {
	return i.Kind == string(room.ItemMessage) && strings.Contains(i.Body, "@")
}

// Mentionable returns the names that can be mentioned in the room.
func (r *RoomDetail) Mentionable() (names room.Mentionable) {
	for _, m := range r.Members {
		for _, name := range []string{m.Name, optional.Value(m.Alias), optional.Value(m.Role)} {
			switch {
			case name == "":
			case m.OrderMode == string(room.ModeClient):
				names.Agents = append(names.Agents, name)
			default:
				names.Agents = append(names.Agents, room.InSentence(name)...)
			}
		}
	}
	for _, p := range r.People {
		names.Users = append(names.Users, p.Name)
	}
	for _, role := range r.Roles {
		if len(role.HeldBy) == 0 {
			names.VacantRoles = append(names.VacantRoles, role.Name)
		}
	}
	return names
}
