package account

import (
	"context"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/store"
)

// ConfirmField is the field of a form or request in which a signed-in visitor proves again who they are.
const ConfirmField = "current_password"

// MustConfirm reports whether Confirmed needs a proof from the visitor. Exempt are a user who has just signed in again at their
// provider, and the first run: until there is an admin account, a session from a sign-in link needs no second link for as long
// as an unused link would have worked.
func (s *Service) MustConfirm(ctx context.Context, v Visitor) (bool, error) {
	if age := s.p.Clock.Now().Sub(v.Session.CreatedAt); v.Session.Kind != OfLocal || age < 0 || age >= localLinkAge {
		return !s.recentlyConfirmed(v.Session), nil
	}
	stage, err := s.Stage(ctx)
	return stage.HasAdmin, err
}

// Confirmed runs do once the visitor has presented again what their session began with: the password, the API key, or a new
// sign-in link. It guards whatever yields a credential that outlives the session, so that an unattended browser is not enough.
// A user without a password presents a two-factor code. Invalid for a missing or wrong proof; RateLimited as for signing in.
func (s *Service) Confirmed(ctx context.Context, v Visitor, proof secret.Text, do func() error) error {
	must, err := s.MustConfirm(ctx, v)
	switch {
	case err != nil:
		return err
	case !must:
	case v.Session.Kind == OfPerson && !s.UsesPassword(v.Person):
		err = s.confirmWithFactor(ctx, v, proof)
	case proof.IsZero():
		err = fault.Field(ConfirmField, "is required to confirm that it is you")
	case v.Session.Kind == OfLocal:
		return s.confirmedByLink(ctx, proof, do)
	case v.Session.Kind == OfKey:
		err = s.confirmKey(ctx, v, proof)
	default:
		err = s.confirm(ctx, v, proof)
	}
	if err != nil {
		return err
	}
	return do()
}

var errUnconfirmed = fault.New(fault.Forbidden, "you must first confirm in the console that it is you")

// UsesPassword reports whether a user has a password that works.
func (s *Service) UsesPassword(p room.Person) bool { return p.HasPassword && s.Passwords() }

// confirm asks a signed-in person for the password again, so that an open browser is not enough to take the account.
func (s *Service) confirm(ctx context.Context, v Visitor, password secret.Text) error {
	switch {
	case v.Session.Kind != OfPerson:
		return ErrNoAccount
	case s.recentlyConfirmed(v.Session):
		return nil
	case !s.UsesPassword(v.Person):
		return s.confirmWithFactor(ctx, v, password)
	}
	_, err := s.p.People.CheckPassword(ctx, v.Person.Email, password, room.OriginOf(ctx).SourceIP)
	if fault.Is(err, fault.Unauthenticated) {
		return fault.Field(ConfirmField, "the password is not correct")
	}
	return err
}

func (s *Service) confirmKey(ctx context.Context, v Visitor, key secret.Text) error {
	who, err := s.p.Directory.AuthenticateAPIKey(ctx, "Bearer "+strings.TrimSpace(key.Reveal()))
	if refused(err) || err == nil && who.ID != v.Principal.ID {
		return fault.Field(ConfirmField, "is not the key that you signed in with")
	}
	return err
}

// confirmedByLink uses the link up only after do has succeeded, so that a typo in another field does not cost it.
func (s *Service) confirmedByLink(ctx context.Context, code secret.Text, do func() error) error {
	l, err := store.Get(ctx, s.p.Store, func(tx store.Reader) (Link, error) { return openLink(tx, code, ForLocal) })
	if fault.Is(err, fault.Gone) {
		return fault.Field(ConfirmField, "%s", fault.Message(err))
	}
	if err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	// The credential exists by now and is shown only once, so a failure here must not hide it.
	if err := s.p.Store.Update(ctx, "use link", func(tx *store.Tx) error { return deleteLink(tx, l.ID) }); err != nil {
		s.p.Trouble("use link", err)
	}
	return nil
}
