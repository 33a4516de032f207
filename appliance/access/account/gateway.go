package account

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// GatewayCookie is the name of the gateway's cookie (rooms A.6). It holds a signed token that names its session.
const GatewayCookie = "switch_auth"

// Login signs a person in at the gateway, in one step: code is the second factor of a person who has one. Errors as of
// identity.CheckPassword.
func (s *Service) Login(ctx context.Context, email string, password, code secret.Text) (identity.Session, error) {
	proof, err := s.p.People.CheckPassword(ctx, email, password, room.OriginOf(ctx).SourceIP)
	if err != nil {
		return identity.Session{}, err
	}
	made, err := s.withSecondFactor(ctx, "sign in", "code", code,
		func(tx *store.Tx) (room.Person, error) { return identity.StillProved(tx, proof.Person.ID, proof.Since) },
		func(tx *store.Tx) (Entry, error) { return s.beginAtGateway(ctx, tx, proof.Person) })
	if fault.Is(err, fault.Invalid) {
		err = fault.New(fault.Unauthenticated, "%s", fault.Message(err))
	}
	if err != nil {
		return identity.Session{}, err
	}
	return s.p.People.IssueToken(proof, made.SessionID)
}

func (s *Service) beginAtGateway(ctx context.Context, tx *store.Tx, p room.Person) (Entry, error) {
	return s.begin(ctx, tx, Session{Kind: OfPerson, OwnerID: p.ID, Name: p.Name, Gateway: true, ExpiresAt: tx.Now().Add(identity.SessionAge)})
}

func (s *Service) readGatewayCookie(tx store.Reader, cookie string) (v Visitor, err error) {
	t, err := s.p.People.ReadToken(cookie)
	if err != nil {
		return v, err
	}
	v = Visitor{since: t.Since, Session: Session{Kind: OfPerson, OwnerID: t.PersonID, Gateway: true, ExpiresAt: t.ExpiresAt}}
	if t.SessionID != uuid.Nil {
		v.Session, err = sessionByID(tx, t.SessionID)
	}
	v.Session.ExpiresAt = clock.Earlier(v.Session.ExpiresAt, t.ExpiresAt)
	return v, err
}

// AuthenticatePerson is Authenticate for where only people may go.
func (s *Service) AuthenticatePerson(ctx context.Context, cookies ...string) (Visitor, error) {
	v, err := s.Authenticate(ctx, cookies...)
	if err == nil && v.Session.Kind != OfPerson {
		return Visitor{}, errSignedOut
	}
	return v, err
}

// Refresh gives a new gateway cookie for the same session. One that began at the gateway then lasts as long as a new one.
func (s *Service) Refresh(ctx context.Context, cookies ...string) (identity.Session, error) {
	v, err := s.AuthenticatePerson(ctx, cookies...)
	if err != nil {
		return identity.Session{}, err
	}
	made := Entry{SessionID: v.Session.ID}
	if v.Session.Gateway {
		err = s.change(ctx, "refresh session", v, func(tx *store.Tx) (err error) {
			if v.Session.ID != uuid.Nil {
				return extendSession(tx, v.Session.ID, tx.Now().Add(identity.SessionAge))
			}
			made, err = s.beginAtGateway(ctx, tx, v.Person)
			return err
		})
	}
	if err != nil {
		return identity.Session{}, err
	}
	return s.p.People.IssueToken(identity.Proof{Person: v.Person, Since: v.since}, made.SessionID)
}

// HoldPerson holds the right that a person's cookie gives. It ends with the session, and when the person ceases to be an
// admin of rooms.
func (s *Service) HoldPerson(ctx context.Context, cookies ...string) (*right.Right, error) {
	var first Visitor // set by the first proof, which runs alone
	return right.Hold(ctx, s.p.Hub, s.p.Clock, access.AccessKey{}, func(ctx context.Context) (time.Time, error) {
		v, err := s.AuthenticatePerson(ctx, cookies...)
		switch {
		case err != nil:
		case first.Person.No == 0:
			first = v
		case v.Session.ID != first.Session.ID:
			err = errSignedOut
		case first.Person.Role == room.RoleAdmin && v.Person.Role != room.RoleAdmin:
			err = fault.New(fault.Forbidden, "only an admin may do this")
		}
		return v.Session.ExpiresAt, err
	})
}
