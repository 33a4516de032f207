package account

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/store"
)

func mayManage(who access.Principal, write bool, project *uuid.UUID) error {
	return access.Authorize(who, "memberships", write, access.Admin, project)
}

func mayManagePeople(who access.Principal) error {
	return access.Authorize(who, "users", true, access.Admin, nil)
}

// mayInvite refuses an invitation that gives more than its maker has. Every account opens the public rooms: people have
// those already, but a key needs the right to make people.
func mayInvite(who access.Principal, l Link) error {
	if l.Role == "" || who.Kind != access.KindPerson {
		if err := mayManagePeople(who); err != nil || l.Role == "" {
			return err
		}
	}
	return access.MayGiveMembership(who, l.Role, l.ProjectID)
}

// mayReset decides whether a principal may open a way into a person's account.
func mayReset(tx store.Reader, who access.Principal, p room.Person) error {
	if err := mayManagePeople(who); err != nil {
		return err
	}
	if p.DisabledAt != nil {
		return fault.New(fault.Forbidden, "this account is disabled")
	}
	return access.MayActAs(tx, who, p.ID)
}

func hasEverything(who access.Principal) bool {
	return access.MayGiveMembership(who, access.Admin, nil) == nil && access.MayMakeRoomAdmin(who) == nil
}

// grant gives a membership, but never in place of a higher one: an old invitation must not demote anybody.
func (s *Service) grant(tx *store.Tx, who access.Principal, p room.Person, role access.Role, project *uuid.UUID) error {
	has, err := access.PersonPrincipal(tx, p.ID)
	if err != nil || slices.ContainsFunc(has.Grants, func(g access.Grant) bool {
		return optional.Value(g.ProjectID) == optional.Value(project) && (g.Role.Rank() > role.Rank() || role == access.Viewer)
	}) {
		return err
	}
	_, err = s.p.Directory.GiveMembership(tx, who, p.ID, role, project)
	return err
}
