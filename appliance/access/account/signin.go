package account

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// Entry is what a step of signing in gives: a session, or a challenge to present together with a second factor.
type Entry struct {
	SessionID uuid.UUID
	Cookie    secret.Text
	Age       time.Duration // of the cookie
	Challenge secret.Text   // for SecondStep
}

// SignIn checks an e-mail address and a password. Errors as of identity.CheckPassword.
func (s *Service) SignIn(ctx context.Context, email string, password secret.Text) (out Entry, err error) {
	proof, err := s.p.People.CheckPassword(ctx, email, password, room.OriginOf(ctx).SourceIP)
	if err != nil {
		return Entry{}, err
	}
	err = s.p.Store.Update(ctx, "sign in", func(tx *store.Tx) error {
		p, err := identity.StillProved(tx, proof.Person.ID, proof.Since)
		if err == nil {
			out, err = s.admit(ctx, tx, p)
		}
		return err
	})
	return out, err
}

// admit lets in a person who has passed the first step, or asks for the second.
func (s *Service) admit(ctx context.Context, tx *store.Tx, p room.Person) (Entry, error) {
	_, on, err := factorOf(tx, p.No)
	if err != nil {
		return Entry{}, err
	}
	if !on {
		return s.beginFor(ctx, tx, p)
	}
	l, err := makeLink(tx, Link{Purpose: forSecondStep, Email: p.Email, MadeBy: p.ID.String()}, secondStepAge)
	return Entry{Challenge: l.Code}, err
}

func (s *Service) beginFor(ctx context.Context, tx *store.Tx, p room.Person) (Entry, error) {
	return s.begin(ctx, tx, Session{Kind: OfPerson, OwnerID: p.ID, Name: p.Name, ExpiresAt: tx.Now().Add(totalAge)})
}

// SecondStep ends a sign-in with a one-time code or a recovery code. Gone when the challenge has expired; Invalid for a wrong
// code; RateLimited after too many.
func (s *Service) SecondStep(ctx context.Context, challenge, code secret.Text) (Entry, error) {
	return s.redeem(ctx, challenge, code, forSecondStep, func(tx *store.Tx, l Link) (Entry, error) { return s.beginFor(ctx, tx, l.Person) })
}

// SignInWithKey begins a session that has the rights of an API key and ends with it.
func (s *Service) SignInWithKey(ctx context.Context, key secret.Text) (out Entry, err error) {
	who, err := s.p.Directory.AuthenticateAPIKey(ctx, "Bearer "+strings.TrimSpace(key.Reveal()))
	if err != nil {
		return Entry{}, err
	}
	err = s.p.Store.Update(ctx, "sign in", func(tx *store.Tx) (err error) {
		n := Session{Kind: OfKey, OwnerID: uuid.MustParse(who.ID), Name: who.Name, ExpiresAt: tx.Now().Add(totalAge)}
		if !who.ExpiresAt.IsZero() && who.ExpiresAt.Before(n.ExpiresAt) {
			n.ExpiresAt = who.ExpiresAt
		}
		out, err = s.begin(ctx, tx, n)
		return err
	})
	return out, err
}

// ChangePassword ends all of the person's sessions and returns one to replace the visitor's.
func (s *Service) ChangePassword(ctx context.Context, v Visitor, current, next secret.Text) (out Entry, err error) {
	if err := s.confirm(ctx, v, current); err != nil {
		return Entry{}, err
	}
	hash, err := s.p.People.HashPassword(ctx, next)
	if err != nil {
		return Entry{}, err
	}
	err = s.change(ctx, "change password", v, func(tx *store.Tx) error {
		if err := s.p.People.StorePassword(ctx, tx, v.Person.Actor(), v.Person, hash); err != nil {
			return err
		}
		out, err = s.beginFor(ctx, tx, v.Person)
		return err
	})
	return out, err
}
