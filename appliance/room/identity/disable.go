package identity

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// SetDisabled shuts a person out, or lets it in again, with all that acts for it: while it is disabled its sessions are void,
// its keys register nothing and its agents are refused. Only an admin may; the operator cannot be disabled.
func (d *Identity) SetDisabled(ctx context.Context, by room.Actor, id uuid.UUID, disabled bool) (p room.Person, err error) {
	if err := adminOnly(by); err != nil {
		return p, err
	}
	err = d.changePerson(ctx, "disable person", id, func(tx *store.Tx, found *room.Person) error {
		p = *found
		if !disabled || by.Guest { // a guest disables only those whom they could enable again
			if err := d.mayActAs(ctx, tx, by, id); err != nil {
				return err
			}
		}
		return d.setDisabled(ctx, tx, by, &p, disabled, "")
	})
	return p, err
}

// DisableAndHandOver disables a person and gives its agents and registration keys to the heir, with whose rights they go on
// without a break. The person may be disabled already. Invalid unless the heir is another person who is not.
func (d *Identity) DisableAndHandOver(ctx context.Context, by room.Actor, id, heirID uuid.UUID) (p room.Person, err error) {
	if err := adminOnly(by); err != nil {
		return p, err
	}
	err = d.changePerson(ctx, "disable person", id, func(tx *store.Tx, found *room.Person) error {
		p = *found
		heir, err := PersonByID(tx, heirID)
		if fault.Is(err, fault.NotFound) || heir.No == p.No || heir.DisabledAt != nil {
			return fault.Field("hand_over_to", "must be the id of another person who is not disabled")
		}
		if err != nil {
			return err
		}
		if heir.Role == room.RoleGuest {
			return fault.Field("hand_over_to", "must not be a guest, whose agents are refused")
		}
		if err := d.handOver(ctx, tx, by, p, heir); err != nil {
			return err
		}
		return d.setDisabled(ctx, tx, by, &p, true, "")
	})
	return p, err
}

// Suspend disables a user until LiftSuspension. It leaves alone one whom an admin has disabled.
func (d *Identity) Suspend(ctx context.Context, tx *store.Tx, p *room.Person, why room.Suspension) error {
	if p.DisabledByAdmin() {
		return nil
	}
	return d.setDisabled(ctx, tx, room.Platform(), p, true, why)
}

// LiftSuspension enables a user if they are suspended.
func (d *Identity) LiftSuspension(ctx context.Context, tx *store.Tx, p *room.Person) error {
	if p.Suspension == "" {
		return nil
	}
	return d.setDisabled(ctx, tx, p.Actor(), p, false, "")
}

func (d *Identity) setDisabled(ctx context.Context, tx *store.Tx, by room.Actor, p *room.Person, disabled bool, why room.Suspension) error {
	if disabled && p.Kind == room.PersonOperator {
		return fault.Field("disabled", "the operator cannot be disabled")
	}
	// The two differ for a person whom an earlier release disabled: its agents go on until it is disabled once more.
	changed, err := suspendAgents(tx, p.No, disabled)
	if err != nil || !changed && (p.DisabledAt != nil) == disabled && p.Suspension == why {
		return err
	}
	action, facts := "person.disabled", map[string]any{"name": p.Name}
	if why != "" {
		action, facts["reason"] = "person.suspended", why
	}
	p.Suspension = why
	if now := tx.Now(); !disabled {
		action, p.DisabledAt = "person.enabled", nil
	} else if p.DisabledAt == nil {
		p.DisabledAt = &now
	}
	if err := d.updatePerson(tx, p); err != nil {
		return err
	}
	if err := d.endSessions(tx, p); err != nil {
		return err
	}
	if disabled && d.opts.OnDisable != nil {
		if err := d.opts.OnDisable(tx, *p); err != nil {
			return err
		}
	}
	agents := 0
	err = eachAgentOf(tx, p.No, func(a room.Agent) error {
		agents++
		if no := a.No; disabled {
			tx.AfterCommit(func() { d.opts.Suspended(no, room.ErrAgentSuspended.Msg) })
			right.Changing(tx, d.rights, keyOf(no))
		}
		return nil
	})
	if err != nil {
		return err
	}
	facts["agent_count"] = agents
	return d.record(ctx, tx, by, action, "person", p.ID, facts)
}

func (d *Identity) handOver(ctx context.Context, tx *store.Tx, by room.Actor, from, to room.Person) error {
	meta := map[string]any{"from": from.ID, "to": to.ID}
	keys, err := handOverKeys(tx, from.No, to.No)
	if err != nil {
		return err
	}
	for _, id := range keys {
		if err := d.record(ctx, tx, by, "registration_key.handed_over", "registration_key", id, meta); err != nil {
			return err
		}
	}
	return eachAgentOf(tx, from.No, func(a room.Agent) error {
		a.OwnerNo, a.OwnerID = to.No, to.ID
		if err := d.updateAgent(tx, &a); err != nil {
			return err
		}
		return d.recordAgent(ctx, tx, by, "room_agent.handed_over", a, meta)
	})
}

// eachAgentOf calls fn for every agent of a person, reading a page at a time.
func eachAgentOf(tx store.Reader, personNo int64, fn func(room.Agent) error) error {
	for f := (AgentFilter{OwnerNo: personNo}); ; {
		page, err := listAgents(tx, f, MaxAgentPage)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, a := range page {
			if err := fn(a); err != nil {
				return err
			}
			f.After = a.Name
		}
	}
}
