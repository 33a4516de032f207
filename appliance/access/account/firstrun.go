package account

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// Stage says how far the first run has come.
type Stage struct {
	Untouched bool // nobody has signed in yet, and nobody has a password
	HasAdmin  bool // an admin of all projects has a password or single sign-on
}

// Stage reads how far the first run has come.
func (s *Service) Stage(ctx context.Context) (Stage, error) {
	return store.Get(ctx, s.p.Store, selectStage)
}

// LocalLink makes a link for whoever is on the machine: one that signs in as its administrator, or, given a person, one that
// sets their password.
func (s *Service) LocalLink(ctx context.Context, person uuid.UUID, dropFactor bool) (l Link, err error) {
	who := access.LocalPrincipal()
	if person != uuid.Nil {
		return s.passwordLink(ctx, who, person, dropFactor, localLinkAge)
	}
	err = s.p.Store.Update(ctx, "make link", func(tx *store.Tx) (err error) {
		if l, err = makeLink(tx, Link{Purpose: ForLocal, MadeBy: who.ID}, localLinkAge); err != nil {
			return err
		}
		return s.record(ctx, tx, who.ID, audit.Done("console.link.created", "link", l.ID), nil)
	})
	return l, err
}

// SignInLocally uses a link of purpose ForLocal.
func (s *Service) SignInLocally(ctx context.Context, code secret.Text) (Entry, error) {
	return s.redeem(ctx, code, secret.Text{}, ForLocal, func(tx *store.Tx, l Link) (Entry, error) {
		return s.begin(ctx, tx, Session{Kind: OfLocal, Name: l.Maker(), ExpiresAt: tx.Now().Add(localAge)})
	})
}

// ErrNotLocal refuses what only the machine's administrator may do.
var ErrNotLocal = fault.New(fault.Forbidden, "this needs a link from: signalbox console link")

// CreateAdmin makes the machine's administrator a person who is admin of all projects, and signs that person in instead.
// A person who has the address already keeps their name, rooms and password, which must then be the one given, with their
// second factor.
func (s *Service) CreateAdmin(ctx context.Context, v Visitor, name, email string, password, factor secret.Text) (Entry, error) {
	if v.Session.Kind != OfLocal {
		return Entry{}, ErrNotLocal
	}
	n, err := s.claim(ctx, identity.NewPerson{Name: name, Email: email, Password: password, Role: room.RoleAdmin})
	if err != nil {
		return Entry{}, err
	}
	ctx = actingAs(ctx, v.Principal)
	existing := func(tx *store.Tx) (room.Person, error) { return n.proof.Person, stillSignedIn(tx, v) }
	return s.withSecondFactor(ctx, "create admin", FactorField, factor, existing, func(tx *store.Tx) (Entry, error) {
		p, err := s.settle(ctx, tx, v.Principal, n)
		if err != nil {
			return Entry{}, err
		}
		if err := s.grant(tx, v.Principal, p, access.Admin, nil); err != nil {
			return Entry{}, err
		}
		right.Changing(tx, s.p.Hub, access.AccessKey{})
		if err := deleteSession(tx, v.Session.ID); err != nil {
			return Entry{}, err
		}
		return s.beginFor(ctx, tx, p)
	})
}

// claimed is an account that somebody asks for, with the slow work on its password done.
type claimed struct {
	identity.NewPerson
	proof identity.Proof // of a person who has a password already
	hash  string         // otherwise
}

func (s *Service) claim(ctx context.Context, n identity.NewPerson) (c claimed, err error) {
	c.NewPerson = n
	if c.Email, err = identity.CleanEmail(n.Email); err != nil {
		return c, err
	}
	p, err := s.p.People.PersonNamed(ctx, c.Email)
	switch {
	case store.NoRowIsZero(err) != nil:
	case !p.HasPassword:
		c.hash, err = s.p.People.HashPassword(ctx, n.Password)
	default:
		c.proof, err = s.p.People.CheckPassword(ctx, c.Email, n.Password, room.OriginOf(ctx).SourceIP)
		if fault.Is(err, fault.Unauthenticated) {
			err = fault.Field("password", "must be that of the existing account %s", c.Email)
		}
	}
	return c, err
}

// settle returns the person of a claim, whom it makes or gives a first password on the sponsor's authority.
func (s *Service) settle(ctx context.Context, tx *store.Tx, sponsor access.Principal, c claimed) (room.Person, error) {
	if c.hash == "" {
		return identity.StillProved(tx, c.proof.Person.ID, c.proof.Since)
	}
	p, err := identity.PersonByEmail(tx, c.Email)
	switch {
	case fault.Is(err, fault.NotFound):
		return s.p.People.StorePerson(ctx, tx, c.NewPerson, c.hash)
	case err != nil:
		return p, err
	case p.HasPassword:
		return p, fault.Field("password", "must be that of the existing account %s", c.Email)
	}
	if err := mayReset(tx, sponsor, p); refused(err) {
		return p, fault.Wrap(fault.Forbidden, err, "this account cannot sign in yet: ask an admin of all projects for a password link")
	} else if err != nil {
		return p, err
	}
	return p, s.p.People.StorePassword(ctx, tx, p.Actor(), p, c.hash)
}
