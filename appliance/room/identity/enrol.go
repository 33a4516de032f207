package identity

import (
	"context"
	"crypto/rand"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Enrol creates the account of a user whom single sign-on has admitted. Roles, rooms and invitations are given by address, so
// an account whose address is not verified gets a placeholder, and the address stays free for its owner.
func (d *Identity) Enrol(ctx context.Context, tx *store.Tx, name, email string, verified bool) (room.Person, error) {
	n := NewPerson{Name: name, Email: email}
	if !verified {
		n.Email = "user-" + strings.ToLower(rand.Text()[:8]) + "@unverified.invalid"
	}
	p, err := d.StorePerson(ctx, tx, n, "")
	field, _ := fault.FieldOf(err)
	if field == "name" { // missing or taken
		n.Name = n.Email
		p, err = d.StorePerson(ctx, tx, n, "")
	}
	if err != nil || verified {
		return p, err
	}
	p.UnverifiedEmail = &email
	return p, setUnverifiedEmail(tx, p.No, email)
}

// VerifyEmail replaces a user's placeholder with an address that their provider or an admin vouches for. Invalid and Conflict
// change nothing.
func (d *Identity) VerifyEmail(ctx context.Context, tx *store.Tx, p *room.Person, email string) error {
	email, err := newEmail(email)
	switch {
	case err != nil || email == p.Email:
		return err
	case p.UnverifiedEmail == nil:
		return fault.New(fault.Conflict, "this user already has the address %s, which cannot be changed", p.Email).At("email")
	case email == OperatorEmail || email == BootstrapEmail:
		return fault.Field("email", "is one that Signalbox keeps for itself")
	}
	owner, err := PersonByEmail(tx, email)
	if store.NoRowIsZero(err) != nil {
		return err
	}
	if owner.No != 0 {
		return fault.New(fault.Conflict, "another user has this address").At("email")
	}
	if p.Name == p.Email && len(email) <= maxName {
		p.Name = email
	}
	p.Email, p.UnverifiedEmail = email, nil
	if err := setVerifiedEmail(tx, p.No, email); err != nil {
		return err
	}
	if err := d.updatePerson(tx, p); err != nil {
		return err
	}
	return d.record(ctx, tx, p.Actor(), "person.email.verified", "person", p.ID, map[string]any{"name": p.Name, "email": email})
}
