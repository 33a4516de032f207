package access

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Membership gives a person a role in one project or in all, future ones too. A person has at most one in each, and may do
// whatever any of them allows.
type Membership struct {
	no, projectNo int64
	source        string // of SyncMemberships; "": given by hand

	PersonID             uuid.UUID
	Name, Email          string     // of the person
	Disabled             bool       // the person is
	ProjectID            *uuid.UUID // nil: every project
	ProjectSlug          *string
	Role                 Role
	CreatedAt, UpdatedAt time.Time
}

// grant includes rooms:read, so that members can let their keys read the rooms that they are in.
func (m Membership) grant() Grant {
	return Grant{ProjectID: m.ProjectID, Role: m.Role, Scopes: withAllRooms(DefaultScopes(m.Role))}
}

// MayGiveMembership decides whether a principal may give, or take away, the role in a project; nil is all projects.
func MayGiveMembership(who Principal, role Role, project *uuid.UUID) error {
	if err := checkRole(role); err != nil {
		return err
	}
	if err := Authorize(who, "memberships", true, Admin, project); err != nil {
		return err
	}
	if mayGrant(who, role, DefaultScopes(role), project) != nil {
		return fault.New(fault.Forbidden, "to give or take the role %s you need all of its scopes", role).At("role")
	}
	return nil
}

// MayMakeRoomAdmin refuses people who are no admins of rooms themselves, and their keys.
func MayMakeRoomAdmin(who Principal) error {
	if who.Personal() && !who.RoomAdmin {
		return fault.New(fault.Forbidden, "only an admin of rooms may make or manage another")
	}
	return nil
}

// MayMakeRoomUser refuses guests and their keys, to whom a role in projects would else give an account that is no guest's.
func MayMakeRoomUser(who Principal) error {
	if who.RoomGuest {
		return fault.New(fault.Forbidden, "a guest may create or manage only other guests")
	}
	return nil
}

// MayActAs decides whether a principal has all that a person has. Whatever opens a way into an account, as setting its
// password does, must ask: else it would be a way to the account's rights.
func MayActAs(tx store.Reader, who Principal, person uuid.UUID) error {
	p, err := personByID(tx, person)
	if err != nil {
		return fault.Named(err, "person")
	}
	memberships, err := membershipsOf(tx, person)
	if err != nil {
		return err
	}
	for _, m := range memberships {
		if g := m.grant(); mayGrant(who, g.Role, g.Scopes, g.ProjectID) != nil {
			return fault.New(fault.Forbidden, "this person has rights in projects that you do not have")
		}
	}
	if p.builtIn && MayMakeRoomAdmin(who) != nil { // it is in every room made from the command line, and nobody would notice
		return fault.New(fault.Forbidden, "only an admin of rooms may manage the built-in %s", p.name)
	}
	if p.roomAdmin {
		return MayMakeRoomAdmin(who)
	}
	if !p.roomGuest {
		return MayMakeRoomUser(who)
	}
	return nil
}

// Memberships lists those that hold in a project, the ones for all projects among them; nil lists every membership.
func (d *Directory) Memberships(ctx context.Context, project *uuid.UUID) ([]Membership, error) {
	return store.Get(ctx, d.st, func(tx store.Reader) ([]Membership, error) { return listMemberships(tx, project) })
}

// SetMembership is GiveMembership in a transaction of its own.
func (d *Directory) SetMembership(ctx context.Context, who Principal, person uuid.UUID, role Role, project *uuid.UUID) (m Membership, err error) {
	err = d.st.Update(ctx, "set membership", func(tx *store.Tx) error {
		m, err = d.GiveMembership(tx, who, person, role, project)
		return err
	})
	return m, err
}

// GiveMembership gives a person the role in a project, or with nil in all, in place of the one they had there. What the giver
// may give is read again in this transaction.
func (d *Directory) GiveMembership(tx *store.Tx, who Principal, person uuid.UUID, role Role, project *uuid.UUID) (Membership, error) {
	giver, err := PrincipalByID(tx, who.ID)
	if err != nil {
		return Membership{}, err
	}
	if err := MayGiveMembership(giver, role, project); err != nil {
		return Membership{}, err
	}
	action, meta := "membership.granted", map[string]any{}
	m, err := membershipIn(tx, person, project)
	switch {
	case fault.Is(err, fault.NotFound):
		err = addMembership(tx, person, role, project, "")
	case err != nil || m.Role == role && m.source == "":
		return m, err
	default:
		action, meta["from"] = "membership.updated", m.Role
		if err = mayTake(tx, giver, m); err == nil {
			err = setMembershipRole(tx, m.no, role, "")
		}
	}
	if err != nil {
		return Membership{}, err
	}
	if m, err = membershipIn(tx, person, project); err != nil {
		return Membership{}, err
	}
	return m, d.membershipChanged(tx, who, action, m, meta)
}

func addMembership(tx *store.Tx, person uuid.UUID, role Role, project *uuid.UUID, source string) error {
	p, err := personByID(tx, person)
	if err != nil {
		return fault.Named(err, "person")
	}
	if p.builtIn { // many speak as these two, and they cannot all be shut out
		return fault.Field("person", "%s is built in and cannot be a member", p.name)
	}
	var in Project
	if project != nil {
		if in, err = ProjectByID(tx, *project); err != nil {
			return fault.Named(err, "project")
		}
	}
	return insertMembership(tx, p.no, in.No, role, source)
}

// RemoveMembership takes away a person's membership in a project, or with nil the one for all. NotFound when there is none.
func (d *Directory) RemoveMembership(ctx context.Context, who Principal, person uuid.UUID, project *uuid.UUID) error {
	return d.st.Update(ctx, "remove membership", func(tx *store.Tx) error {
		taker, err := PrincipalByID(tx, who.ID)
		if err != nil {
			return err
		}
		m, err := membershipIn(tx, person, project)
		if err != nil {
			return fault.Named(err, "membership")
		}
		if err := mayTake(tx, taker, m); err != nil {
			return err
		}
		if m.source != "" {
			return fault.New(fault.Conflict, "%s has this role from a group at the identity provider, so it would return at their next sign-in: "+
				"take them out of that group, give them a lower role here, or disable the user", m.Email)
		}
		if err := deleteMembership(tx, m.no); err != nil {
			return err
		}
		return d.membershipChanged(tx, who, "membership.revoked", m, map[string]any{})
	})
}

// mayTake also keeps the last admin of all projects from locking everybody out by a slip.
func mayTake(tx store.Reader, who Principal, m Membership) error {
	if err := MayGiveMembership(who, m.Role, m.ProjectID); err != nil {
		return err
	}
	if who.PersonID != m.PersonID || m.ProjectID != nil {
		return nil
	}
	if other, err := anotherAdmin(tx, m.no); err != nil || other {
		return err
	}
	return fault.New(fault.Conflict, "you are the only admin of all projects: make somebody else one first")
}

func (d *Directory) membershipChanged(tx *store.Tx, who Principal, action string, m Membership, meta map[string]any) error {
	right.Changing(tx, d.hub, AccessKey{})
	meta["name"], meta["role"] = m.Name, m.Role
	return Record(tx, d.log, who, action, m.projectNo, "person", m.PersonID.String(), meta)
}
