package commands

import (
	"signalbox/transport/api/shape"
)

func roomState(r shape.Room) string {
	if r.ArchivedAt != nil {
		return "archived"
	}
	return "active"
}

func personState(p shape.Person) string {
	switch {
	case p.DisabledAt != nil:
		return "disabled"
	case !p.HasPassword:
		return "no password"
	}
	return "active"
}

// registeredAgent keeps the bytes of its agent for --json.
type registeredAgent struct {
	shape.RegisteredAgent
	Agent record[shape.RoomAgentDetail] `json:"agent"`
}
