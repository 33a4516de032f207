package account

import (
	"context"
	"time"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/room"
	"signalbox/store"
)

type proxyUserKey struct{}

// WithProxyUser notes whom a trusted proxy names in a request. A session that the proxy began works only with that note.
func WithProxyUser(ctx context.Context, subject string) context.Context {
	return context.WithValue(ctx, proxyUserKey{}, subject)
}

// Passwords reports whether users can sign in with a password.
func (s *Service) Passwords() bool { return s.p.People.PasswordsAllowed() == nil }

// methodIsOn reports whether a session could still begin as this one did.
func (s *Service) methodIsOn(n Session) bool {
	if n.issuer == "" {
		return n.Kind != OfPerson || s.Passwords()
	}
	return n.issuer == s.p.SSO[ByOIDC].Issuer || n.issuer == s.p.SSO[ByProxy].Issuer
}

// checkMethod refuses a session that its way of signing in no longer vouches for.
func (s *Service) checkMethod(ctx context.Context, v Visitor) error {
	named, _ := ctx.Value(proxyUserKey{}).(string)
	switch {
	case !s.methodIsOn(v.Session):
	case v.Session.issuer != ProxyIssuer || named == v.Session.subject:
		return nil
	case named != "": // somebody else uses the browser now, so its open streams must end too
		from := room.OriginOf(ctx)
		v.Principal.SourceIP, v.Principal.UserAgent = from.SourceIP, from.UserAgent
		if err := s.EndOwnSession(ctx, v, v.Session.ID); err != nil {
			return err
		}
	}
	return errSignedOut
}

// confirmedAge is how long authenticating at the provider stands for the password: enough to fill in a form.
const confirmedAge = 5 * time.Minute

func (s *Service) recentlyConfirmed(n Session) bool {
	age := s.p.Clock.Now().Sub(n.confirmedAt)
	return age >= 0 && age < confirmedAge
}

// ConfirmWithSSO lets the visitor pass Confirmed for a few minutes from authTime, when the provider last checked their credentials.
func (s *Service) ConfirmWithSSO(ctx context.Context, v Visitor, c Claims, authTime time.Time) error {
	m := ssoMatch{person: v.Person}
	err := s.change(ctx, "confirm session", v, func(tx *store.Tx) error {
		id, err := identityBySubject(tx, s.p.SSO[c.Method].Issuer, c.Subject)
		if store.NoRowIsZero(err) != nil {
			return err
		}
		if id.person != v.Person.ID {
			m.refusal = otherSubject
			return nil
		}
		if m, err = s.match(ctx, tx, c); err != nil {
			return err
		}
		if err := s.applyClaims(ctx, tx, &m, c); err != nil || m.refusal != "" {
			return err
		}
		if tx.Now().Sub(authTime).Abs() >= confirmedAge {
			m.refusal = notFresh
			return nil
		}
		authTime = clock.Earlier(authTime, tx.Now())
		return s.markConfirmed(ctx, tx, v, authTime)
	})
	if err != nil || m.refusal == "" {
		return err
	}
	return s.refuse(ctx, m, c)
}

func (s *Service) markConfirmed(ctx context.Context, tx *store.Tx, v Visitor, at time.Time) error {
	if err := confirmSession(tx, v.Session.ID, at); err != nil {
		return err
	}
	return s.record(ctx, tx, v.Principal.ID, audit.Done("session.confirmed", "session", v.Session.ID), map[string]any{"name": v.Person.Name})
}
