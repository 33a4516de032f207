package account

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// ssoAge bounds how long a session outlasts a change at the provider, which is heard of only at a sign-in.
const ssoAge = 24 * time.Hour

// SignInWithSSO signs in the user whom the claims name, creates their account if the policy admits them, and updates their roles.
// Forbidden says why not, and what to ask an admin for.
func (s *Service) SignInWithSSO(ctx context.Context, c Claims) (out Entry, err error) {
	if err := checkSubject(c.Subject); err != nil {
		return out, err
	}
	var m ssoMatch
	err = s.p.Store.Update(ctx, "sign in", func(tx *store.Tx) (err error) {
		m, err = s.match(ctx, tx, c)
		if err != nil {
			return err
		}
		if err := s.applyClaims(ctx, tx, &m, c); err != nil || m.refusal != "" {
			return err
		}
		out, err = s.admit(ctx, tx, m.person, m.identityNo)
		return err
	})
	if err != nil || m.refusal == "" {
		return out, err
	}
	return Entry{}, s.refuse(ctx, m, c)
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
	case m.person.DisabledByAdmin():
		m.refusal = accountDisabled
	case id.byAllowlist && policy.hasAllowlist():
		m.refusal = policy.refusal(c, id.byDomain)
	}
	return m, err
}

// matchNewSubject opens an existing account only if an admin has reserved it. An equal address alone proves nothing: whoever
// created the account chose it.
func (s *Service) matchNewSubject(ctx context.Context, tx *store.Tx, c Claims) (m ssoMatch, err error) {
	policy, email := s.p.SSO[c.Method], c.statedEmail()
	verified := c.verifiedEmail() != ""
	refusal := policy.refusal(c, policy.allowsDomain(email))
	if !verified && refusal != "" { // before the lookup, or strangers could find out which addresses have accounts
		return ssoMatch{refusal: refusal}, nil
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
	case exists && !verified:
		m.refusal = addressTaken
	case m.person.DisabledByAdmin():
		m.refusal = accountDisabled
	case reserved:
	case exists:
		m.refusal = notLinked
	case refusal != "":
		m.refusal = refusal
	default:
		m.person, err = s.p.People.Enrol(ctx, tx, c.Name, email, verified)
	}
	if err != nil || m.refusal != "" {
		return m, err
	}
	m.identityNo, err = s.link(ctx, tx, m.person.ID.String(), m.person,
		ssoIdentity{issuer: policy.Issuer, subject: c.Subject, byAllowlist: !exists})
	if err == nil && !exists && c.Method == ByOIDC { // a proxy's header alone must never lead to a key
		err = openFactorSetup(tx, m.person.No)
	}
	return m, err
}

// applyClaims brings a linked account in line with what its provider has just said.
func (s *Service) applyClaims(ctx context.Context, tx *store.Tx, m *ssoMatch, c Claims) error {
	switch {
	case m.identityNo == 0 || m.refusal == accountDisabled:
		return nil
	case m.refusal == notAllowed:
		if err := s.syncRoles(ctx, tx, m.person, c.Method, nil); err != nil {
			return err
		}
		return s.p.People.Suspend(ctx, tx, &m.person, room.SuspendedNotAllowed)
	case m.refusal != "": // a missing claim is no evidence that they have left, so their keys and agents go on
		right.Changing(tx, s.p.Hub, access.AccessKey{})
		return deleteSessionsOfIdentity(tx, m.identityNo)
	}
	if err := s.p.People.LiftSuspension(ctx, tx, &m.person); err != nil {
		return err
	}
	email := c.verifiedEmail()
	if err := confirmIdentity(tx, m.identityNo, s.p.SSO[c.Method].allowsDomain(email)); err != nil {
		return err
	}
	if email != "" && m.person.UnverifiedEmail != nil {
		err := s.verifyEmail(ctx, tx, &m.person, email)
		if err != nil && !fault.Is(err, fault.Conflict) && !fault.Is(err, fault.Invalid) { // with these, the placeholder stays
			return err
		}
	}
	return s.syncRoles(ctx, tx, m.person, c.Method, c.Groups)
}

// verifyEmail also moves the links that were made for the placeholder.
func (s *Service) verifyEmail(ctx context.Context, tx *store.Tx, p *room.Person, email string) error {
	placeholder := p.Email
	if err := s.p.People.VerifyEmail(ctx, tx, p, email); err != nil {
		return err
	}
	return readdressLinks(tx, placeholder, p.Email)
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
