package account

import (
	"cmp"
	"context"
	"time"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/store"
)

// confirmWithFactor takes a two-factor code from a user without a password, whose provider may be unable to reauthenticate them.
// A code works once, so it confirms the session for a few minutes: a typo in another field does not need a second one.
func (s *Service) confirmWithFactor(ctx context.Context, v Visitor, code secret.Text) error {
	if code.IsZero() {
		return errUnconfirmed
	}
	_, err := s.withSecondFactor(ctx, "confirm session", ConfirmField, code, func(tx *store.Tx) (room.Person, error) {
		_, on, err := factorOf(tx, v.Person.No)
		if err != nil || !on {
			return room.Person{}, cmp.Or[error](err, errUnconfirmed)
		}
		return v.Person, nil
	}, func(tx *store.Tx) (Entry, error) {
		return Entry{}, s.markConfirmed(ctx, tx, v, tx.Now())
	})
	return err
}

// factorSetupAge is how long a first factor needs no confirmation, from the creation of the account or an admin's reset. A new
// session would be no proof: the provider gives one to an unattended browser too.
const factorSetupAge = 15 * time.Minute

// MaySetUpFactor reports whether EnableTwoFactor needs no confirmation from the visitor, who has nothing to confirm with yet.
func (s *Service) MaySetUpFactor(ctx context.Context, v Visitor) (open bool, err error) {
	if s.UsesPassword(v.Person) {
		return false, nil
	}
	return store.Get(ctx, s.p.Store, func(tx store.Reader) (bool, error) { return factorSetupIsOpen(tx, v.Session.identityNo) })
}

func (s *Service) resetFactor(ctx context.Context, tx *store.Tx, by string, p room.Person) error {
	if err := s.dropFactor(ctx, tx, by, p); err != nil {
		return err
	}
	if err := openFactorSetup(tx, p.No); err != nil {
		return err
	}
	return s.record(ctx, tx, by, audit.Done("person.two_factor.setup_allowed", "person", p.ID), map[string]any{"name": p.Name})
}
