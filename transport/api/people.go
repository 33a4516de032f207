package api

import (
	"context"
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/transport/api/shape"
)

func showPerson(p *room.Person) shape.Person {
	return shape.Person{ID: p.ID.String(), Name: p.Name, Email: p.Email, Kind: string(p.Kind), Role: string(p.Role),
		HasPassword: p.HasPassword, HasSSO: p.HasSSO, DisabledAt: maybe(p.DisabledAt), CreatedAt: shape.Time(p.CreatedAt),
		UpdatedAt: shape.Time(p.UpdatedAt), ByRoomInvitation: p.ByRoomInvitation,
		SSOConfirmedAt: maybe(p.SSOConfirmedAt), Suspension: string(p.Suspension), UnverifiedEmail: p.UnverifiedEmail}
}

// peopleAdmin is the caller as an admin: who manages people is decided by grants, never by a role in rooms.
func (c *actorCall) peopleAdmin() room.Actor {
	by := c.by
	by.Admin = true
	return by
}

// personNamed finds a person by id, email or name. An exact name wins over one that differs in case.
func (a *API) personNamed(ctx context.Context, text string) (room.Person, error) {
	p, err := a.Rooms.Identity.PersonNamed(ctx, text)
	if fault.Is(err, fault.NotFound) {
		return a.personFolded(ctx, text)
	}
	return p, err
}

// listPeople takes an actorCall, so that the operator person is there to be listed.
func (a *API) listPeople(c *actorCall, q shape.UsersQuery) ([]shape.Person, error) {
	people, err := a.Rooms.Identity.People(c.ctx)
	if err != nil {
		return nil, err
	}
	people = slices.DeleteFunc(people, func(p room.Person) bool { return q.ByRoomInvitation && !p.ByRoomInvitation })
	if q.UnconfirmedSince != "" {
		people = slices.DeleteFunc(people, func(p room.Person) bool { return !p.UnconfirmedSince(q.UnconfirmedSince.Time()) })
	}
	return each(people, showPerson), nil
}

func (a *API) createPerson(c *actorCall, in shape.NewUser) (out shape.Person, err error) {
	n := identity.NewPerson{Name: in.Name, Email: in.Email, Role: room.Role(in.Role), Password: secret.NewText(in.Password)}
	if n.Role == room.RoleAdmin {
		err = access.MayMakeRoomAdmin(c.who)
	} else if n.Role != room.RoleGuest {
		err = access.MayMakeRoomUser(c.who)
	}
	if err != nil {
		return out, err
	}
	p, err := a.Rooms.Identity.CreatePerson(c.ctx, c.peopleAdmin(), n)
	return showPerson(&p), err
}

func (a *API) getPerson(c *call) (out shape.Person, err error) {
	p, err := a.Rooms.Identity.Person(c.Context(), c.id("id"))
	return showPerson(&p), err
}

func (a *API) setPassword(c *actorCall, in shape.SetUserPassword) (none, error) {
	return none{}, a.Rooms.Identity.SetPassword(c.ctx, c.peopleAdmin(), c.id("id"), secret.NewText(in.Password))
}

func (a *API) setPersonRole(c *actorCall, in shape.SetUserRole) (out shape.Person, err error) {
	id := c.id("id")
	role := room.Role(in.Role)
	var p room.Person
	if err = access.MayMakeRoomAdmin(c.who); err == nil {
		p, err = a.Rooms.Identity.SetRole(c.ctx, c.peopleAdmin(), id, role)
	} else if role == room.RoleUser && access.MayMakeRoomUser(c.who) == nil {
		p, err = a.Rooms.Identity.PromoteGuest(c.ctx, c.peopleAdmin(), id)
	}
	return showPerson(&p), err
}

func (a *API) disablePerson(c *actorCall, q shape.HandOverQuery) (out shape.Person, err error) {
	id := c.id("id")
	if id == c.who.PersonID {
		return out, fault.New(fault.Conflict, "you cannot disable your own account")
	}
	var p room.Person
	if q.HandOverTo != "" {
		if access.MayMakeRoomAdmin(c.who) != nil { // the agents keep their rooms, and get the rights of the heir
			return out, fault.New(fault.Forbidden, "only an admin of rooms may give somebody's agents away").At("hand_over_to")
		}
		p, err = a.Rooms.Identity.DisableAndHandOver(c.ctx, c.peopleAdmin(), id, q.HandOverTo.ID())
	} else {
		p, err = a.Rooms.Identity.SetDisabled(c.ctx, c.peopleAdmin(), id, true)
	}
	if err != nil {
		return out, err
	}
	out = showPerson(&p)
	out.Warnings, err = a.Rooms.Bridges.ChannelWarnings(c.ctx, c.peopleAdmin(), p)
	return out, err
}

// enablePerson has no use for its query, but has always rejected a malformed one.
func (a *API) enablePerson(c *actorCall, _ shape.HandOverQuery) (out shape.Person, err error) {
	p, err := a.Rooms.Identity.SetDisabled(c.ctx, c.peopleAdmin(), c.id("id"), false)
	return showPerson(&p), err
}
