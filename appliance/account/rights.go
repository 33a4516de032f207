package account

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/store"
)

func mayManage(who agent.Principal, write bool, project *uuid.UUID) error {
	return agent.Authorize(who, "memberships", write, agent.Admin, project)
}

func mayManagePeople(who agent.Principal) error {
	return agent.Authorize(who, "users", true, agent.Admin, nil)
}

// mayInvite refuses an invitation that gives more than its maker has. Every account opens the public rooms: people have
// those already, but a key needs the right to make people.
func mayInvite(who agent.Principal, l Link) error {
	if l.Role == "" || who.Kind != agent.KindPerson {
		if err := mayManagePeople(who); err != nil || l.Role == "" {
			return err
		}
	}
	return agent.MayGiveMembership(who, l.Role, l.ProjectID)
}

// mayReset decides whether a principal may open a way into a person's account.
func mayReset(tx store.Reader, who agent.Principal, p room.Person) error {
	if err := mayManagePeople(who); err != nil {
		return err
	}
	if p.DisabledAt != nil {
		return fault.New(fault.Forbidden, "this account is disabled")
	}
	return agent.MayActAs(tx, who, p.ID)
}

func hasEverything(who agent.Principal) bool {
	return agent.MayGiveMembership(who, agent.Admin, nil) == nil && agent.MayMakeRoomAdmin(who) == nil
}

// grant gives a membership, but never in place of a higher one: an old invitation must not demote anybody.
func (s *Service) grant(tx *store.Tx, who agent.Principal, p room.Person, role agent.Role, project *uuid.UUID) error {
	has, err := agent.PersonPrincipal(tx, p.ID)
	if err != nil || slices.ContainsFunc(has.Grants, func(g agent.Grant) bool {
		return optional.Value(g.ProjectID) == optional.Value(project) && (g.Role.Rank() > role.Rank() || role == agent.Viewer)
	}) {
		return err
	}
	_, err = s.p.Directory.GiveMembership(tx, who, p.ID, role, project)
	return err
}
