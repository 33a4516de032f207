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
func (a *API) peopleAdmin(c *call) (context.Context, room.Actor, error) {
	ctx, by, err := a.actor(c)
	by.Admin = true
	return ctx, by, err
}

// personNamed finds a person by id, email or name. An exact name wins over one that differs in case.
func (a *API) personNamed(ctx context.Context, text string) (room.Person, error) {
	p, err := a.Rooms.Identity.PersonNamed(ctx, text)
	if fault.Is(err, fault.NotFound) {
		return a.personFolded(ctx, text)
	}
	return p, err
}

func (a *API) listPeople(c *call, q shape.UsersQuery) ([]shape.Person, error) {
	ctx, _, err := a.actor(c) // so that it is there to be listed
	if err != nil {
		return nil, err
	}
	people, err := a.Rooms.Identity.People(ctx)
	if err != nil {
		return nil, err
	}
	people = slices.DeleteFunc(people, func(p room.Person) bool { return q.ByRoomInvitation && !p.ByRoomInvitation })
	if q.UnconfirmedSince != "" {
		people = slices.DeleteFunc(people, func(p room.Person) bool { return !p.UnconfirmedSince(q.UnconfirmedSince.Time()) })
	}
	return each(people, showPerson), nil
}

func (a *API) createPerson(c *call, in shape.NewUser) (out shape.Person, err error) {
	n := identity.NewPerson{Name: in.Name, Email: in.Email, Role: room.Role(in.Role), Password: secret.NewText(in.Password)}
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return out, err
	}
	if n.Role == room.RoleAdmin {
		err = access.MayMakeRoomAdmin(c.who)
	} else if n.Role != room.RoleGuest {
		err = access.MayMakeRoomUser(c.who)
	}
	if err != nil {
		return out, err
	}
	p, err := a.Rooms.Identity.CreatePerson(ctx, by, n)
	return showPerson(&p), err
}

func (a *API) getPerson(c *call) (out shape.Person, err error) {
	p, err := a.Rooms.Identity.Person(c.Context(), c.id("id"))
	return showPerson(&p), err
}

func (a *API) setPassword(c *call, in shape.SetUserPassword) (none, error) {
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return none{}, err
	}
	return none{}, a.Rooms.Identity.SetPassword(ctx, by, c.id("id"), secret.NewText(in.Password))
}

func (a *API) setPersonRole(c *call, in shape.SetUserRole) (out shape.Person, err error) {
	id := c.id("id")
	role := room.Role(in.Role)
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return out, err
	}
	var p room.Person
	if err = access.MayMakeRoomAdmin(c.who); err == nil {
		p, err = a.Rooms.Identity.SetRole(ctx, by, id, role)
	} else if role == room.RoleUser && access.MayMakeRoomUser(c.who) == nil {
		p, err = a.Rooms.Identity.PromoteGuest(ctx, by, id)
	}
	return showPerson(&p), err
}

func (a *API) disablePerson(c *call, q shape.HandOverQuery) (out shape.Person, err error) {
	id := c.id("id")
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return out, err
	}
	if id == c.who.PersonID {
		return out, fault.New(fault.Conflict, "you cannot disable your own account")
	}
	var p room.Person
	if q.HandOverTo != "" {
		if access.MayMakeRoomAdmin(c.who) != nil { // the agents keep their rooms, and get the rights of the heir
			return out, fault.New(fault.Forbidden, "only an admin of rooms may give somebody's agents away").At("hand_over_to")
		}
		p, err = a.Rooms.Identity.DisableAndHandOver(ctx, by, id, q.HandOverTo.ID())
	} else {
		p, err = a.Rooms.Identity.SetDisabled(ctx, by, id, true)
	}
	if err != nil {
		return out, err
	}
	out = showPerson(&p)
	out.Warnings, err = a.Rooms.Bridges.ChannelWarnings(ctx, by, p)
	return out, err
}

// enablePerson has no use for its query, but has always rejected a malformed one.
func (a *API) enablePerson(c *call, _ shape.HandOverQuery) (out shape.Person, err error) {
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return out, err
	}
	p, err := a.Rooms.Identity.SetDisabled(ctx, by, c.id("id"), false)
	return showPerson(&p), err
}
