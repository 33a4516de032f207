package account

import (
	"cmp"
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// NewInvitation asks for an invitation.
type NewInvitation struct {
	Email     string
	Role      access.Role // "": an account for rooms alone
	ProjectID *uuid.UUID  // nil: all projects
	RoomID    uuid.UUID   // a room that it leads into, as a guest; or uuid.Nil
	IfMissing bool        // Conflict in place of replacing one that still works
}

// Invite makes an invitation, in place of an earlier one to the same address, project and room. Forbidden when it would give more
// than its maker has.
func (s *Service) Invite(ctx context.Context, who access.Principal, n NewInvitation) (l Link, err error) {
	l = Link{Purpose: ForInvitation, Role: n.Role, ProjectID: n.ProjectID, RoomID: n.RoomID, MadeBy: who.ID, maker: who,
		Guest: n.RoomID != uuid.Nil}
	if l.Email, err = identity.CleanEmail(n.Email); err != nil {
		return Link{}, err
	}
	if l.Email == identity.OperatorEmail || l.Email == identity.BootstrapEmail {
		return Link{}, fault.Field("email", "is one that Signalbox keeps for itself")
	}
	if n.Role.Rank() == 0 && (n.Role != "" || n.ProjectID != nil) {
		return Link{}, fault.Field("role", "must be viewer, operator, admin or auditor")
	}
	err = s.p.Store.Update(ctx, "invite", func(tx *store.Tx) (err error) {
		if err := l.check(tx); err != nil {
			return err
		}
		if err := input.BareEmail(l.Email); err != nil && l.Person.No == 0 {
			return fault.Field("email", "%v", err)
		}
		if l.Role == "" && l.RoomID == uuid.Nil && l.Person.Role == room.RoleGuest && (l.Person.HasPassword || l.Person.HasSSO) {
			return fault.Field("email", "is a guest's, and an invitation does not change that; promote them to user instead")
		}
		if n.ProjectID != nil {
			if l.projectNo, l.Project, err = activeProject(tx, *n.ProjectID); fault.Is(err, fault.NotFound) {
				return fault.Field("project_id", "must be the id of an active project")
			} else if err != nil {
				return err
			}
		}
		if n.IfMissing {
			if err := l.refuseSecond(tx); err != nil {
				return err
			}
		}
		if err := deleteLinksLike(tx, l); err != nil {
			return err
		}
		if l, err = makeLink(tx, l, invitationAge); err != nil {
			return err
		}
		return s.recordInvitation(actingAs(ctx, who), tx, who.ID, "invitation.created", l)
	})
	return l, err
}

func (l Link) refuseSecond(tx store.Reader) error {
	open, err := openInvitations(tx)
	for _, other := range open {
		if other.Email == l.Email && other.projectNo == l.projectNo && other.RoomID == l.RoomID {
			if err := other.check(tx); !refused(err) {
				return cmp.Or[error](err, fault.New(fault.Conflict, "an invitation of %s exists", l.Email))
			}
		}
	}
	return err
}

// Invitations lists those that still work, in the projects whose members the principal may see, the newest first. Of a room that
// the principal may not read they tell nothing.
func (s *Service) Invitations(ctx context.Context, who access.Principal) (out []Link, err error) {
	err = s.p.Store.View(ctx, func(tx store.Reader) error {
		all, err := openInvitations(tx)
		for _, l := range all {
			if mayManage(who, false, l.ProjectID) != nil {
				continue
			}
			err := l.check(tx)
			if err == nil {
				err = l.hideRoomFrom(tx, who)
			}
			if err == nil {
				out = append(out, l)
			} else if !refused(err) {
				return err
			}
		}
		return err
	})
	return out, err
}

// RevokeInvitation ends an invitation. NotFound when it has ended, or is to a project that the principal does not manage.
func (s *Service) RevokeInvitation(ctx context.Context, who access.Principal, id uuid.UUID) error {
	return s.p.Store.Update(ctx, "revoke invitation", func(tx *store.Tx) error {
		l, err := invitationByID(tx, id)
		if err == nil {
			err = mayManage(who, true, l.ProjectID)
		}
		if refused(err) {
			return fault.New(fault.NotFound, "invitation not found")
		}
		if err != nil {
			return err
		}
		if err := deleteLink(tx, id); err != nil {
			return err
		}
		return s.recordInvitation(actingAs(ctx, who), tx, who.ID, "invitation.revoked", l)
	})
}

// Accept uses an invitation. A newcomer chooses name and password. Whoever has a password must give it: the link alone opens
// no account, since its maker knows it too. An account that exists keeps its role in rooms.
func (s *Service) Accept(ctx context.Context, code secret.Text, name string, password, factor secret.Text) (Entry, error) {
	l, err := s.Open(ctx, code)
	if err != nil {
		return Entry{}, err
	}
	c, err := s.claim(ctx, identity.NewPerson{Name: name, Email: l.Email, Password: password})
	if err != nil {
		return Entry{}, err
	}
	return s.redeem(ctx, code, factor, ForInvitation, func(tx *store.Tx, l Link) (Entry, error) {
		c.Role, c.ByRoomInvitation = l.RoomRole(), l.RoomID != uuid.Nil
		p, err := s.settle(ctx, tx, l.maker, c)
		if err == nil {
			err = s.fulfil(ctx, tx, l, p)
		}
		if err != nil {
			return Entry{}, err
		}
		return s.beginFor(ctx, tx, p)
	})
}

// AcceptSignedIn uses an invitation to the visitor's own account, whose session stands for the password.
func (s *Service) AcceptSignedIn(ctx context.Context, v Visitor, code secret.Text) error {
	return s.change(ctx, "use link", v, func(tx *store.Tx) error {
		l, err := openLink(tx, code, ForInvitation)
		if err != nil {
			return err
		}
		if l.Person.ID != v.Person.ID {
			return fault.New(fault.Forbidden, "this invitation is for %s", l.Email)
		}
		if err := deleteLink(tx, l.ID); err != nil {
			return err
		}
		return s.fulfil(ctx, tx, l, v.Person)
	})
}

// fulfil gives what an invitation promises.
func (s *Service) fulfil(ctx context.Context, tx *store.Tx, l Link, p room.Person) (err error) {
	if l.Role != "" {
		err = s.grant(tx, l.maker, p, l.Role, l.ProjectID)
	}
	if err == nil && l.RoomID != uuid.Nil {
		_, err = s.p.Rooms.Introduce(actingAs(ctx, l.maker), tx, l.host, l.RoomID, []directory.Introduction{{PersonID: p.ID}})
	}
	if err == nil {
		err = s.recordInvitation(ctx, tx, p.ID.String(), "invitation.accepted", l)
	}
	return err
}

// RoomRole is the role in rooms of an account that the invitation creates. A guest who may invite to a project gives no more
// than they have.
func (l Link) RoomRole() room.Role {
	if l.Guest || l.maker.RoomGuest {
		return room.RoleGuest
	}
	return room.RoleUser
}

// checkRoom reads the room that an invitation leads into, and refuses it unless its maker could add people there now.
func (l *Link) checkRoom(tx store.Reader) (err error) {
	if l.RoomID == uuid.Nil {
		return nil
	}
	if l.host, err = inRooms(tx, l.maker, true, access.Operator); err != nil {
		return err
	}
	r, err := directory.Managed(tx, l.host, l.RoomID)
	if fault.Is(err, fault.Conflict) { // archived
		return fault.New(fault.Forbidden, "%s", fault.Message(err))
	}
	l.Room = r.Name
	return err
}

func (l *Link) hideRoomFrom(tx store.Reader, who access.Principal) error {
	if l.RoomID == uuid.Nil {
		return nil
	}
	by, err := inRooms(tx, who, false, access.Viewer)
	if err == nil {
		_, err = directory.Readable(tx, by, l.RoomID)
	}
	if refused(err) {
		l.RoomID, l.Room, err = uuid.Nil, "", nil
	}
	return err
}

// inRooms is who a principal is in rooms. Only a key needs a right there.
func inRooms(tx store.Reader, who access.Principal, write bool, role access.Role) (room.Actor, error) {
	if who.Kind != access.KindPerson {
		if err := access.Authorize(who, "rooms", write, role, nil); err != nil {
			return room.Actor{}, err
		}
	}
	by := room.Platform()
	if who.Personal() {
		p, err := identity.PersonByID(tx, who.PersonID)
		if err != nil {
			return room.Actor{}, err
		}
		by = p.Actor()
	}
	by.PublicOnly = who.PublicRoomsOnly()
	return by, nil
}

func (s *Service) recordInvitation(ctx context.Context, tx *store.Tx, by, action string, l Link) error {
	e := audit.Done(action, "invitation", l.ID)
	e.ProjectNo = l.projectNo
	facts := map[string]any{"email": l.Email, "role": l.Role}
	if l.RoomID != uuid.Nil {
		facts["room_id"] = l.RoomID.String()
	}
	return s.record(ctx, tx, by, e, facts)
}
