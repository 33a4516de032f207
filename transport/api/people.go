package api

import (
	"context"
	"net/http"
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/transport/api/shape"
)

func showPerson(p *room.Person) shape.Person {
	return shape.Person{ID: p.ID.String(), Name: p.Name, Email: p.Email, Kind: string(p.Kind), Role: string(p.Role),
		HasPassword: p.HasPassword, DisabledAt: maybe(p.DisabledAt), CreatedAt: shape.Time(p.CreatedAt),
		UpdatedAt: shape.Time(p.UpdatedAt), ByRoomInvitation: p.ByRoomInvitation}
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

func (a *API) listPeople(w http.ResponseWriter, c *call) error {
	q := c.query()
	invited := q.flag("by_room_invitation", false)
	if err := q.err(); err != nil {
		return err
	}
	ctx, _, err := a.actor(c) // so that it is there to be listed
	if err != nil {
		return err
	}
	people, err := a.Rooms.Identity.People(ctx)
	if err != nil {
		return err
	}
	people = slices.DeleteFunc(people, func(p room.Person) bool { return invited && !p.ByRoomInvitation })
	return reply(w, c, http.StatusOK, each(people, showPerson))
}

func (a *API) createPerson(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	n := identity.NewPerson{Name: b.required("name"), Email: b.required("email"), Role: room.Role(optional.Value(b.text("role"))),
		Password: secret.NewText(optional.Value(b.text("password")))}
	if err := b.err(); err != nil {
		return err
	}
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return err
	}
	if n.Role == room.RoleAdmin {
		err = access.MayMakeRoomAdmin(c.who)
	} else if n.Role != room.RoleGuest {
		err = access.MayMakeRoomUser(c.who)
	}
	if err != nil {
		return err
	}
	p, err := a.Rooms.Identity.CreatePerson(ctx, by, n)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, showPerson(&p))
}

func (a *API) getPerson(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	p, err := a.Rooms.Identity.Person(c.Context(), id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showPerson(&p))
}

func (a *API) setPassword(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	password := b.required("password")
	if err := b.err(); err != nil {
		return err
	}
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return err
	}
	if err := a.Rooms.Identity.SetPassword(ctx, by, id, secret.NewText(password)); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *API) setPersonRole(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	role := room.Role(b.required("role"))
	if err := b.err(); err != nil {
		return err
	}
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return err
	}
	var p room.Person
	if err = access.MayMakeRoomAdmin(c.who); err == nil {
		p, err = a.Rooms.Identity.SetRole(ctx, by, id, role)
	} else if role == room.RoleUser && access.MayMakeRoomUser(c.who) == nil {
		p, err = a.Rooms.Identity.PromoteGuest(ctx, by, id)
	}
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showPerson(&p))
}

func (a *API) disablePerson(w http.ResponseWriter, c *call) error { return a.setDisabled(w, c, true) }

func (a *API) enablePerson(w http.ResponseWriter, c *call) error { return a.setDisabled(w, c, false) }

func (a *API) setDisabled(w http.ResponseWriter, c *call, disabled bool) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	ctx, by, err := a.peopleAdmin(c)
	if err != nil {
		return err
	}
	q := c.query()
	heir := q.id("hand_over_to")
	if err := q.err(); err != nil {
		return err
	}
	if disabled && id == c.who.PersonID {
		return fault.New(fault.Conflict, "you cannot disable your own account")
	}
	var p room.Person
	if disabled && q.values.Has("hand_over_to") {
		if access.MayMakeRoomAdmin(c.who) != nil { // the agents keep their rooms, and get the rights of the heir
			return fault.New(fault.Forbidden, "only an admin of rooms may give somebody's agents away").At("hand_over_to")
		}
		p, err = a.Rooms.Identity.DisableAndHandOver(ctx, by, id, heir)
	} else {
		p, err = a.Rooms.Identity.SetDisabled(ctx, by, id, disabled)
	}
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showPerson(&p))
}
