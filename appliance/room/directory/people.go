package directory

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// Introduction names a person for a room, by id, or by email or name.
type Introduction struct {
	PersonID uuid.UUID // uuid.Nil: by Name
	Name     string
	Manager  bool
}

func (in Introduction) person(tx store.Reader) (room.Person, error) {
	if in.PersonID != uuid.Nil {
		p, err := identity.PersonByID(tx, in.PersonID)
		return p, named(err, "person %s", in.PersonID)
	}
	found, err := peopleNamed(tx, in.Name, 2)
	switch {
	case err != nil:
		return room.Person{}, err
	case len(found) == 0:
		return room.Person{}, fault.New(fault.NotFound, "person %q not found", in.Name)
	case len(found) > 1:
		return room.Person{}, fault.New(fault.Conflict, "several people are called %q; use the email", in.Name)
	}
	return found[0], nil
}

// people resolves introductions, each person once.
func people(tx store.Reader, list []Introduction, field string) (found []room.PersonMember, err error) {
	for i, in := range list {
		p, err := in.person(tx)
		if err == nil && p.DisabledAt != nil {
			err = fault.New(fault.NotFound, "person %q is disabled", p.Email)
		}
		if err != nil {
			return nil, fieldOf(err, indexed(field, i))
		}
		if err := checkManager(p, in.Manager); err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(found, func(m room.PersonMember) bool { return m.Person.No == p.No }) {
			found = append(found, room.PersonMember{Person: p, Manager: in.Manager})
		}
	}
	return found, nil
}

func checkManager(p room.Person, manager bool) error {
	if manager && p.Role == room.RoleGuest {
		return fault.New(fault.Conflict, "%s is a guest and cannot manage a room; an admin can promote them to user", p.Name)
	}
	return nil
}

// foundPeople writes the people who are in a room from its beginning: a person who makes it is its manager.
func (d *Directory) foundPeople(tx *store.Tx, by room.Actor, r room.Room, list []Introduction) error {
	if by.Kind == room.KindPerson {
		list = slices.Concat([]Introduction{{PersonID: by.ID, Manager: true}}, list)
	}
	members, err := people(tx, list, "people")
	if err != nil {
		return err
	}
	for _, m := range members {
		if err := insertPerson(tx, r.No, m.Person.No, m.Manager); err != nil {
			return err
		}
	}
	return nil
}

// AddPeople brings people into a room and returns those who were not in it before. A person who is in it already and is
// introduced as a manager becomes one. Write access to the room is enough; managers are made only by its owner, its
// managers and admins.
func (d *Directory) AddPeople(ctx context.Context, by room.Actor, id uuid.UUID,
	list []Introduction) ([]room.PersonMember, error) {
	if len(list) == 0 || len(list) > maxInvited {
		return nil, fault.Field("people", "must name 1 to %d people", maxInvited)
	}
	var added []room.PersonMember
	err := d.p.Store.Update(ctx, "add people to room", func(tx *store.Tx) (err error) {
		added, err = d.Introduce(ctx, tx, by, id, list)
		return err
	})
	if err != nil {
		return nil, err
	}
	return added, nil
}

// Introduce is AddPeople within a transaction.
func (d *Directory) Introduce(ctx context.Context, tx *store.Tx, by room.Actor, id uuid.UUID,
	list []Introduction) (added []room.PersonMember, err error) {
	r, err := writable(tx, by, id)
	if err != nil {
		return nil, err
	}
	if err := notArchived(r); err != nil {
		return nil, err
	}
	managing, err := MayManage(tx, by, r)
	if err != nil {
		return nil, err
	}
	found, err := people(tx, list, "people")
	if err != nil {
		return nil, err
	}
	var names []string
	var actors []room.Actor
	for _, m := range found {
		if m.Manager && !managing {
			return nil, fault.New(fault.Forbidden, "only the owner of room %q, its managers or an admin may make managers", r.Name)
		}
		joined, changed, err := addPerson(tx, r, m)
		if err != nil {
			return nil, err
		}
		if joined {
			added, actors = append(added, m), append(actors, m.Person.Actor())
		}
		if changed {
			names = append(names, m.Person.Email)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	if err := d.p.Log.Joined(tx, r.No, actors...); err != nil {
		return nil, err
	}
	return added, d.recordChange(ctx, tx, by, "room.people_added", r, map[string]any{"people": some(names)})
}

// Managed finds a room that takes people, and whose people the actor decides about.
func Managed(tx store.Reader, by room.Actor, id uuid.UUID) (room.Room, error) {
	r, err := Readable(tx, by, id)
	if err != nil {
		return r, err
	}
	managing, err := MayManage(tx, by, r)
	if err == nil && !managing {
		return r, fault.New(fault.Forbidden, "only the owner of room %q, its managers or an admin may invite into it", r.Name)
	}
	return r, cmp.Or(err, notArchived(r))
}

func addPerson(tx *store.Tx, r room.Room, m room.PersonMember) (joined, changed bool, err error) {
	in, manager, err := personIn(tx, r.No, m.Person.No)
	switch {
	case err != nil:
		return false, false, err
	case in && (manager || !m.Manager):
		return false, false, nil
	case in:
		return false, true, makeManager(tx, r.No, m.Person.No)
	}
	return true, true, insertPerson(tx, r.No, m.Person.No, m.Manager)
}

// RemovePerson takes a person out of a room: themselves, or by owner, manager or admin. NotFound when not in it.
func (d *Directory) RemovePerson(ctx context.Context, by room.Actor, id, personID uuid.UUID) error {
	return d.p.Store.Update(ctx, "remove person from room", func(tx *store.Tx) error {
		r, p, err := personFor(tx, by, id, personID)
		if err != nil {
			return err
		}
		if err := d.changed(tx, r.No); err != nil { // while the person is still in it
			return err
		}
		if leaves := by.Kind == room.KindPerson && by.ID == personID; !leaves {
			if err := d.p.Log.DropRequestsIn(tx, r.No, p.No); err != nil {
				return err
			}
		}
		if err := deletePerson(tx, r.No, p.No); err != nil {
			return err
		}
		return d.record(ctx, tx, by, "room.person_removed", "room", id, map[string]any{"person": p.Email})
	})
}

// personFor finds a person in the room whom the actor may remove.
func personFor(tx store.Reader, by room.Actor, id, personID uuid.UUID) (r room.Room, p room.Person, err error) {
	if r, err = Readable(tx, by, id); err != nil {
		return r, p, err
	}
	managing, err := MayManage(tx, by, r)
	if err != nil {
		return r, p, err
	}
	if self := by.Kind == room.KindPerson && by.ID == personID; !managing && !self {
		return r, p, fault.New(fault.Forbidden,
			"people in room %q may be removed only by its owner, its managers, themselves or an admin", r.Name)
	}
	if p, err = identity.PersonByID(tx, personID); err != nil {
		return r, p, named(err, "person %s", personID)
	}
	in, _, err := personIn(tx, r.No, p.No)
	if err == nil && !in {
		err = fault.New(fault.NotFound, "person %q in room %q not found", p.Name, r.Name)
	}
	return r, p, err
}

// Manages reports whether the actor decides about the people in the room (canManage of I): its owner, a manager of it, an
// admin.
func (d *Directory) Manages(ctx context.Context, by room.Actor, id uuid.UUID) (ok bool, err error) {
	return store.Get(ctx, d.p.Store, func(tx store.Reader) (bool, error) {
		r, err := roomFor(tx, id)
		if err != nil {
			return false, err
		}
		return MayManage(tx, by, r)
	})
}

// PersonIn reports whether the person is in the room.
func (d *Directory) PersonIn(ctx context.Context, roomNo, personNo int64) (in bool, err error) {
	err = d.p.Store.View(ctx, func(tx store.Reader) error {
		in, _, err = personIn(tx, roomNo, personNo)
		return err
	})
	return in, err
}
