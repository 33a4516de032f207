package account

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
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
			out, err = s.admit(ctx, tx, p, 0)
		}
		return err
	})
	return out, err
}

// admit lets in a person who has passed the first step, or asks for the second.
func (s *Service) admit(ctx context.Context, tx *store.Tx, p room.Person, identityNo int64) (Entry, error) {
	_, on, err := factorOf(tx, p.No)
	if err != nil {
		return Entry{}, err
	}
	if !on {
		return s.beginBy(ctx, tx, p, identityNo)
	}
	l, err := makeLink(tx, Link{Purpose: forSecondStep, Email: p.Email, MadeBy: p.ID.String(), identityNo: identityNo}, secondStepAge)
	return Entry{Challenge: l.Code}, err
}

func (s *Service) beginFor(ctx context.Context, tx *store.Tx, p room.Person) (Entry, error) {
	return s.begin(ctx, tx, Session{Kind: OfPerson, OwnerID: p.ID, Name: p.Name, ExpiresAt: tx.Now().Add(totalAge)})
}

// beginBy begins the session of a single sign-on identity, or with 0 of a password.
func (s *Service) beginBy(ctx context.Context, tx *store.Tx, p room.Person, identityNo int64) (Entry, error) {
	if identityNo == 0 {
		return s.beginFor(ctx, tx, p)
	}
	id, err := identityByNo(tx, identityNo)
	if err != nil {
		return Entry{}, err
	}
	return s.begin(ctx, tx, Session{Kind: OfPerson, OwnerID: p.ID, Name: p.Name, ExpiresAt: tx.Now().Add(ssoAge), identityNo: id.no, issuer: id.issuer})
}

// replace begins a session in place of the visitor's. One of single sign-on keeps its identity and its end.
func (s *Service) replace(ctx context.Context, tx *store.Tx, v Visitor) (Entry, error) {
	if v.Session.identityNo == 0 {
		return s.beginFor(ctx, tx, v.Person)
	}
	return s.begin(ctx, tx, v.Session)
}

// SecondStep ends a sign-in with a one-time code or a recovery code. Gone when the challenge has expired; Invalid for a wrong
// code; RateLimited after too many.
func (s *Service) SecondStep(ctx context.Context, challenge, code secret.Text) (Entry, error) {
	return s.redeem(ctx, challenge, code, forSecondStep, func(tx *store.Tx, l Link) (Entry, error) {
		return s.beginBy(ctx, tx, l.Person, l.identityNo)
	})
}

// SignInWithKey begins a session that has the rights of an API key and ends with it.
func (s *Service) SignInWithKey(ctx context.Context, key secret.Text) (out Entry, err error) {
	who, err := s.p.Directory.AuthenticateAPIKey(ctx, "Bearer "+strings.TrimSpace(key.Reveal()))
	if err != nil {
		return Entry{}, err
	}
	err = s.p.Store.Update(ctx, "sign in", func(tx *store.Tx) (err error) {
		n := Session{Kind: OfKey, OwnerID: uuid.MustParse(who.ID), Name: who.Name, ExpiresAt: tx.Now().Add(totalAge)}
		n.ExpiresAt = clock.Sooner(n.ExpiresAt, who.ExpiresAt)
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
	if !v.Person.HasPassword { // it would outlast their account at the provider
		return Entry{}, fault.New(fault.Forbidden, "your account uses single sign-on: only an admin can give it a password")
	}
	hash, err := s.p.People.HashPassword(ctx, next)
	if err != nil {
		return Entry{}, err
	}
	err = s.change(ctx, "change password", v, func(tx *store.Tx) error {
		if err := s.p.People.StorePassword(ctx, tx, v.Person.Actor(), v.Person, hash); err != nil {
			return err
		}
		out, err = s.replace(ctx, tx, v)
		return err
	})
	return out, err
}
