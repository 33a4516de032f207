package account

import (
	"cmp"
	"context"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

const maxSubject = 255 // characters, as in OpenID Connect

// ssoIdentity is who a user is at an issuer.
type ssoIdentity struct {
	no          int64
	person      uuid.UUID
	issuer      string
	subject     string // "": reserved for the user's verified address
	byAllowlist bool
	byDomain    bool // the last admitted sign-in matched an allowed domain
}

func checkSubject(subject string) error {
	if subject == "" || utf8.RuneCountInString(subject) > maxSubject || !utf8.ValidString(subject) ||
		strings.ContainsFunc(subject, unicode.IsControl) {
		return fault.Field("subject", "must be one line of 1 to %d characters", maxSubject)
	}
	return nil
}

// link stores an identity, in place of a reservation. It never replaces another subject.
func (s *Service) link(ctx context.Context, tx *store.Tx, by string, p room.Person, id ssoIdentity) (no int64, err error) {
	had, err := identityOf(tx, p.No, id.issuer)
	switch {
	case store.NoRowIsZero(err) != nil:
		return 0, err
	case p.Kind != room.PersonOrdinary:
		return 0, fault.New(fault.Conflict, "%s is built in and cannot use single sign-on", p.Name)
	case had.subject != "" && id.subject != "" && had.subject != id.subject:
		return 0, fault.New(fault.Conflict, "this account is linked to another subject: an admin must unlink it first")
	}
	id.subject = cmp.Or(id.subject, had.subject)
	if no, err = putIdentity(tx, p.No, id); fault.Is(err, fault.Conflict) {
		return 0, fault.New(fault.Conflict, "this sign-in is linked to another account: an admin must unlink that first")
	} else if err != nil {
		return 0, err
	}
	return no, s.record(ctx, tx, by, audit.Done("person.sso.linked", "person", p.ID),
		map[string]any{"name": p.Name, "issuer": id.issuer, "subject": id.subject})
}

// LinkedSubject is who a user is for a method, or "".
func (s *Service) LinkedSubject(ctx context.Context, p room.Person, method Method) (subject string, err error) {
	err = s.p.Store.View(ctx, func(tx store.Reader) error {
		id, err := identityOf(tx, p.No, s.p.SSO[method].Issuer)
		subject = id.subject
		return store.NoRowIsZero(err)
	})
	return subject, err
}

// LinkOwnSSO links the visitor's account. The caller has had them pass Confirmed.
func (s *Service) LinkOwnSSO(ctx context.Context, v Visitor, c Claims) error {
	if err := checkSubject(c.Subject); err != nil {
		return err
	}
	return s.change(ctx, "link single sign-on", v, func(tx *store.Tx) error {
		// Nobody frees themselves from the allowlists by linking once more.
		listed, err := admittedByAllowlist(tx, v.Person.No)
		if err != nil {
			return err
		}
		policy := s.p.SSO[c.Method]
		no, err := s.link(ctx, tx, v.Principal.ID, v.Person, ssoIdentity{issuer: policy.Issuer, subject: c.Subject, byAllowlist: listed})
		if err != nil || listed && !policy.allows(c) {
			return err
		}
		return confirmIdentity(tx, no, policy.allowsDomain(c.verifiedEmail()))
	})
}

// NewSSOLink is an admin's request to link an account.
type NewSSOLink struct {
	Method     Method // "": OpenID Connect, unless only the proxy is configured
	Subject    string // "": whoever first signs in with the account's address, verified
	DropFactor bool   // and let the user set up a new one
	Email      string // replaces a placeholder
}

// LinkSSO opens a way into an account, so it is Forbidden to whoever has less than that user.
func (s *Service) LinkSSO(ctx context.Context, who access.Principal, person uuid.UUID, n NewSSOLink) (room.Person, error) {
	if err := checkSubject(n.Subject); err != nil && n.Subject != "" {
		return room.Person{}, err
	}
	issuer := s.p.SSO[n.Method].Issuer
	if n.Method == "" {
		issuer = cmp.Or(s.p.SSO[ByOIDC].Issuer, s.p.SSO[ByProxy].Issuer)
	}
	ctx = actingAs(ctx, who)
	return s.manage(ctx, "link single sign-on", who, person, func(tx *store.Tx, p room.Person) error {
		if issuer == "" {
			return fault.New(fault.Conflict, "this kind of single sign-on is off: see oidc.issuer and proxy_auth.user_header")
		}
		// The groups of whoever is linked give the account roles, which the linker could take with a password link.
		if !hasEverything(who) {
			return fault.New(fault.Forbidden, "only an admin of all projects and of rooms may link accounts")
		}
		if n.Email != "" {
			if err := s.verifyEmail(ctx, tx, &p, n.Email); err != nil {
				return err
			}
		}
		// A reset or an address alone must not exempt a user from the allowlists.
		keepsLink := n.Method == "" && n.Subject == "" && (n.DropFactor && p.HasSSO || n.Email != "")
		if !keepsLink {
			if _, err := s.link(ctx, tx, who.ID, p, ssoIdentity{issuer: issuer, subject: n.Subject}); err != nil {
				return err
			}
		}
		if !n.DropFactor {
			return nil
		}
		return s.resetFactor(ctx, tx, who.ID, p)
	})
}

// UnlinkSSO removes all of a user's identities, with the sessions that they began and the roles that their groups gave.
func (s *Service) UnlinkSSO(ctx context.Context, who access.Principal, person uuid.UUID) (room.Person, error) {
	ctx = actingAs(ctx, who)
	return s.manage(ctx, "unlink single sign-on", who, person, func(tx *store.Tx, p room.Person) error {
		if !p.HasSSO {
			return nil
		}
		right.Changing(tx, s.p.Hub, access.AccessKey{})
		if err := deleteIdentities(tx, p.No); err != nil {
			return err
		}
		for _, method := range []Method{ByOIDC, ByProxy} {
			if err := s.syncRoles(ctx, tx, p, method, nil); err != nil {
				return err
			}
		}
		return s.record(ctx, tx, who.ID, audit.Done("person.sso.unlinked", "person", p.ID), map[string]any{"name": p.Name})
	})
}

// manage runs an admin's change to an account, and returns the user as they are afterwards.
func (s *Service) manage(ctx context.Context, op string, who access.Principal, person uuid.UUID,
	fn func(*store.Tx, room.Person) error) (after room.Person, err error) {
	err = s.p.Store.Update(ctx, op, func(tx *store.Tx) error {
		if err := cmp.Or(mayManagePeople(who), access.MayActAs(tx, who, person)); err != nil {
			return err
		}
		p, err := identity.PersonByID(tx, person)
		if err == nil {
			err = fn(tx, p)
		}
		if err == nil {
			after, err = identity.PersonByID(tx, person)
		}
		return err
	})
	return after, err
}
