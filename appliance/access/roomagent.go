package access

import (
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
)

// RoomAgentGrant is what a room agent gets with a project, or with nil the archive. It only reads.
func RoomAgentGrant(project *uuid.UUID) Grant {
	if project == nil {
		return Grant{Role: Viewer, Scopes: []string{"archive:read"}}
	}
	return Grant{ProjectID: project, Role: Viewer, Scopes: []string{"projects:read", "tasks:read", "workers:read", "queues:read",
		"agents:read", "commands:read", "schedules:read"}}
}

// MayGrantRoomAgent decides whether a principal may give RoomAgentGrant. Nobody gives more than they have.
func MayGrantRoomAgent(who Principal, project *uuid.UUID) error {
	if err := Authorize(who, "memberships", true, Admin, project); err != nil {
		return err
	}
	if g := RoomAgentGrant(project); mayGrant(who, g.Role, g.Scopes, project) != nil {
		return fault.New(fault.Forbidden, "to grant this you need %s yourself", strings.Join(g.Scopes, ", "))
	}
	return nil
}
