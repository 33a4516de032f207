package account

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// ssoAge bounds how long a session outlasts a change at the provider, which is heard of only at a sign-in.
const ssoAge = 24 * time.Hour

// ssoRefusal is why a user whom the provider knows may not sign in.
type ssoRefusal string

const (
	unverifiedEmail ssoRefusal = "unverified_email"
	notAllowed      ssoRefusal = "not_allowed"
	notLinked       ssoRefusal = "not_linked"
	accountDisabled ssoRefusal = "disabled"
)

func (r ssoRefusal) explain(c Claims) error {
	text := map[ssoRefusal]string{
		unverifiedEmail: "your provider sent no verified email address. Verify yours there, or ask an admin to link your subject to an account",
		notAllowed:      "you are in none of the allowed domains or groups. Ask an admin to add you to one, or to link an account for you",
		notLinked: "an account with your address exists, but is not linked to this sign-in. Sign in to it another way and link it " +
			"under Account, or ask an admin to link it",
		accountDisabled: "this account is disabled. Ask an admin to enable it",
	}[r]
	return fault.New(fault.Forbidden, "%s. Your address is %q and your subject is %q", text, c.Email, c.Subject)
}

// SignInWithSSO signs in the user whom the claims name, creates their account if the policy admits them, and updates their roles.
// Forbidden says why not, and what to ask an admin for.
func (s *Service) SignInWithSSO(ctx context.Context, c Claims) (out Entry, err error) {
	if err := checkSubject(c.Subject); err != nil {
		return out, err
	}
	var m ssoMatch
	err = s.p.Store.Update(ctx, "sign in", func(tx *store.Tx) (err error) {
		m, err = s.match(ctx, tx, c)
		switch {
		case err != nil:
			return err
		case m.refusal == notAllowed && m.identityNo != 0: // they have left the group that admitted them
			right.Changing(tx, s.p.Hub, access.AccessKey{})
			if err := deleteSessionsOfIdentity(tx, m.identityNo); err != nil {
				return err
			}
			return s.syncRoles(ctx, tx, m.person, c.Method, nil)
		case m.refusal != "":
			return nil
		}
		if err := s.syncRoles(ctx, tx, m.person, c.Method, c.Groups); err != nil {
			return err
		}
		out, err = s.admit(ctx, tx, m.person, m.identityNo)
		return err
	})
	if err != nil || m.refusal == "" {
		return out, err
	}
	s.SSOFailed(ctx, m.person, c, string(m.refusal))
	return Entry{}, m.refusal.explain(c)
}

// SSOFailed audits a failed single sign-on, with as much as is known of the user.
func (s *Service) SSOFailed(ctx context.Context, p room.Person, c Claims, reason string) {
	s.p.People.LoginFailed(ctx, p, reason, map[string]any{"method": c.Method,
		"subject": truncate.Bytes(c.Subject, maxSubject), "email": truncate.Bytes(c.Email, maxSubject)})
}

type ssoMatch struct {
	person     room.Person
	identityNo int64
	refusal    ssoRefusal
}

func (s *Service) match(ctx context.Context, tx *store.Tx, c Claims) (m ssoMatch, err error) {
	policy := s.p.SSO[c.Method]
	id, err := identityBySubject(tx, policy.Issuer, c.Subject)
	if fault.Is(err, fault.NotFound) {
		return s.matchNewSubject(ctx, tx, c)
	}
	if err != nil {
		return m, err
	}
	m.identityNo = id.no
	m.person, err = identity.PersonByID(tx, id.person)
	switch {
	case m.person.DisabledAt != nil:
		m.refusal = accountDisabled
	case id.byAllowlist && policy.hasAllowlist() && !policy.allows(c):
		m.refusal = notAllowed
	}
	return m, err
}

// matchNewSubject opens an existing account only if an admin has reserved it. An equal address alone proves nothing: whoever
// created the account chose it.
func (s *Service) matchNewSubject(ctx context.Context, tx *store.Tx, c Claims) (m ssoMatch, err error) {
	policy, email := s.p.SSO[c.Method], c.verifiedEmail()
	if email == "" {
		return ssoMatch{refusal: unverifiedEmail}, nil
	}
	if m.person, err = identity.PersonByEmail(tx, email); store.NoRowIsZero(err) != nil {
		return m, err
	}
	id, err := identityOf(tx, m.person.No, policy.Issuer)
	if err = store.NoRowIsZero(err); err != nil {
		return m, err
	}
	exists, reserved := m.person.No != 0, id.no != 0 && id.subject == ""
	switch {
	case m.person.DisabledAt != nil:
		m.refusal = accountDisabled
	case reserved:
	case exists:
		m.refusal = notLinked
	case !policy.allows(c):
		m.refusal = notAllowed
	default:
		m.person, err = s.p.People.StorePerson(ctx, tx, identity.NewPerson{Name: c.Name, Email: email}, "")
		if field, _ := fault.FieldOf(err); field == "name" { // missing or taken
			m.person, err = s.p.People.StorePerson(ctx, tx, identity.NewPerson{Name: email, Email: email}, "")
		}
	}
	if err == nil && m.refusal == "" {
		m.identityNo, err = s.link(ctx, tx, m.person.ID.String(), m.person,
			ssoIdentity{issuer: policy.Issuer, subject: c.Subject, byAllowlist: !exists})
	}
	return m, err
}

func (s *Service) syncRoles(ctx context.Context, tx *store.Tx, p room.Person, method Method, groups []string) error {
	from := room.OriginOf(ctx)
	by := access.Principal{ID: cmp.Or(from.Principal, p.ID.String()), SourceIP: from.SourceIP, UserAgent: from.UserAgent}
	unknown, err := s.p.Directory.SyncMemberships(tx, by, p.ID, string(method), s.p.SSO[method].rolesOf(groups))
	if len(unknown) > 0 {
		tx.AfterCommit(func() {
			s.p.Trouble("give roles by groups", fmt.Errorf("the %s roles name unknown projects: %q", method, unknown))
		})
	}
	return err
}
