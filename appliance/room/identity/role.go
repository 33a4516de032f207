package identity

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// SetRole makes a person a guest, a user or an admin. What they opened with the former role ends, and a guest's agents are
// refused. Only an admin may; the operator and the bootstrap person are always users.
func (d *Identity) SetRole(ctx context.Context, by room.Actor, id uuid.UUID, role room.Role) (p room.Person, err error) {
	if err := adminOnly(by); err != nil {
		return p, err
	}
	if err := checkRole(role); err != nil {
		return p, err
	}
	err = d.changePerson(ctx, "set role", id, func(tx *store.Tx, found *room.Person) error {
		p = *found
		return d.setRole(ctx, tx, by, &p, role)
	})
	return p, err
}

// PromoteGuest is SetRole for a caller who may create users but not manage admins: it only makes a guest a user.
func (d *Identity) PromoteGuest(ctx context.Context, by room.Actor, id uuid.UUID) (p room.Person, err error) {
	if err := adminOnly(by); err != nil {
		return p, err
	}
	err = d.changePerson(ctx, "promote guest", id, func(tx *store.Tx, found *room.Person) error {
		if p = *found; p.Role == room.RoleAdmin {
			return fault.New(fault.Forbidden, "only an admin of rooms may change the role of another")
		}
		return d.setRole(ctx, tx, by, &p, room.RoleUser)
	})
	return p, err
}

func (d *Identity) setRole(ctx context.Context, tx *store.Tx, by room.Actor, p *room.Person, role room.Role) error {
	switch {
	case p.Role == role:
		return nil
	case p.Kind != room.PersonOrdinary:
		return fault.Field("role", "the %s person is never an admin or a guest, for its agents would have its rights", p.Kind)
	}
	was := p.Role
	p.Role = role
	d.opts.RightsChanging(tx)
	if err := d.updatePerson(tx, p); err != nil {
		return err
	}
	if role == room.RoleGuest {
		err := eachAgentOf(tx, p.No, func(a room.Agent) error {
			tx.AfterCommit(func() { d.opts.Suspended(a.No, room.ErrAgentSuspended.Msg) })
			right.Changing(tx, d.rights, keyOf(a.No))
			return nil
		})
		if err != nil {
			return err
		}
	}
	return d.record(ctx, tx, by, "person.role.changed", "person", p.ID, map[string]any{"name": p.Name, "from": was, "to": role})
}

func checkRole(r room.Role) error {
	if r != room.RoleGuest && r != room.RoleUser && r != room.RoleAdmin {
		return fault.Field("role", "must be guest, user or admin")
	}
	return nil
}
