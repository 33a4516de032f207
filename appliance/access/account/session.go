package account

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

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

// Kind says whose a session is.
type Kind string

// The kinds of session.
const (
	OfPerson Kind = "person"
	OfKey    Kind = "api_key"
	OfLocal  Kind = "local" // of whoever opened a link from the admin socket
)

const (
	idleAge    = 7 * 24 * time.Hour
	totalAge   = 30 * 24 * time.Hour
	localAge   = 12 * time.Hour
	touchEvery = 5 * time.Minute // how often the use of a session is written down
)

// Session is one signed-in browser or client.
type Session struct {
	ID          uuid.UUID // nil for a gateway cookie of a release that stored no sessions
	Kind        Kind
	OwnerID     uuid.UUID // of the person or key
	Name, Email string    // of the owner
	Gateway     bool      // begun at the gateway
	SourceIP    string    // at the last use
	UserAgent   string
	CreatedAt   time.Time
	LastSeenAt  time.Time
	ExpiresAt   time.Time // at the latest

	// Of single sign-on.
	identityNo      int64
	issuer, subject string
	confirmedAt     time.Time
}

// Visitor is whom a cookie proves.
type Visitor struct {
	Session   Session
	Principal access.Principal // ExpiresAt is the session's
	Person    room.Person      // zero unless the session is a person's
	since     time.Time        // as of identity.Proof
}

var errSignedOut = fault.New(fault.Unauthenticated, "not signed in")

// Authenticate finds whom a cookie of the console or the gateway proves now. Of several, the first good one counts.
// Unauthenticated when all have ended; Forbidden when the person is disabled.
func (s *Service) Authenticate(ctx context.Context, cookies ...string) (Visitor, error) {
	var why error = errSignedOut
	for _, cookie := range cookies {
		if cookie == "" {
			continue
		}
		v, err := s.visitor(ctx, cookie)
		if err == nil {
			err = s.checkMethod(ctx, v)
		}
		switch {
		case err == nil:
			from := room.OriginOf(ctx)
			v.Principal.SourceIP, v.Principal.UserAgent, v.Principal.ExpiresAt = from.SourceIP, from.UserAgent, v.Session.ExpiresAt
			s.touch(ctx, v.Session)
			return v, nil
		case !refused(err):
			return Visitor{}, err
		case !fault.Is(err, fault.NotFound) && !fault.Is(why, fault.Forbidden):
			why = err
		}
	}
	return Visitor{}, why
}

func (s *Service) visitor(ctx context.Context, cookie string) (v Visitor, err error) {
	err = s.p.Store.View(ctx, func(tx store.Reader) (err error) {
		if strings.Contains(cookie, ".") {
			v, err = s.readGatewayCookie(tx, cookie)
		} else {
			v.Session, v.since, err = sessionByToken(tx, digest(cookie))
		}
		if err != nil {
			return err
		}
		if v.Session.Kind == OfPerson {
			if v.Person, err = identity.StillProved(tx, v.Session.OwnerID, v.since); err != nil {
				return err
			}
		}
		v.Principal, err = access.PrincipalByID(tx, v.Session.owner())
		if refused(err) && v.Session.Kind == OfKey {
			return fault.New(fault.Unauthenticated, "the API key was revoked or has expired")
		}
		return err
	})
	return v, err
}

// owner is the id of the session's principal.
func (n Session) owner() string {
	if n.Kind == OfLocal {
		return access.LocalPrincipal().ID
	}
	return n.OwnerID.String()
}

// touch notes the use of a session. A full disk must not sign anybody out, so a failure is only reported.
func (s *Service) touch(ctx context.Context, n Session) {
	if n.ID == uuid.Nil || s.p.Clock.Now().Sub(n.LastSeenAt) < touchEvery {
		return
	}
	err := s.p.Store.Update(ctx, "touch session", func(tx *store.Tx) error {
		if n.Kind == OfKey { // or the key of a board on a wall would look unused
			if err := access.TouchAPIKey(tx, n.OwnerID, tx.Now()); err != nil {
				return err
			}
		}
		return touchSession(tx, n.ID, cmp.Or(room.OriginOf(ctx).SourceIP, n.SourceIP))
	})
	if err != nil && ctx.Err() == nil {
		s.p.Trouble("touch session", err)
	}
}

// begin stores a session with its audit row. It returns the cookie of one for the console; the gateway's is signed instead.
func (s *Service) begin(ctx context.Context, tx *store.Tx, n Session) (Entry, error) {
	from := room.OriginOf(ctx)
	browser := []rune(from.UserAgent)
	n.ID, n.SourceIP, n.UserAgent = uuid.New(), from.SourceIP, string(browser[:min(len(browser), audit.MaxUserAgent)])
	out := Entry{SessionID: n.ID, Age: n.ExpiresAt.Sub(tx.Now())}
	var hash []byte
	if !n.Gateway {
		out.Cookie = secret.NewToken()
		hash = digest(out.Cookie.Reveal())
	}
	if err := insertSession(tx, n, hash); err != nil {
		return Entry{}, err
	}
	if err := store.SetMetaNumber(tx, metaSignedIn, 1); err != nil {
		return Entry{}, err
	}
	e := audit.Done("session.started", "session", n.ID)
	if n.Kind == OfPerson {
		e = audit.Done("person.login", "person", n.OwnerID)
	}
	facts := map[string]any{"name": n.Name, "kind": n.Kind, "session_id": n.ID}
	if n.issuer != "" {
		facts["issuer"] = n.issuer
	}
	return out, s.record(ctx, tx, n.owner(), e, facts)
}

// Sessions lists the sessions that work, the last used first: those of one person or key, or with the nil id everybody's.
func (s *Service) Sessions(ctx context.Context, owner uuid.UUID) (out []Session, err error) {
	err = s.p.Store.View(ctx, func(tx store.Reader) (err error) {
		out, err = liveSessions(tx, owner)
		return err
	})
	return slices.DeleteFunc(out, func(n Session) bool { return !s.methodIsOn(n) }), err
}

// EndSession ends anybody's session, and its streams. The caller has checked the right to. NotFound when it has ended;
// Forbidden when a guest names a session that is no guest's.
func (s *Service) EndSession(ctx context.Context, who access.Principal, id uuid.UUID) error {
	return s.end(ctx, who, id, func(Session) bool { return true })
}

// EndOwnSession ends the visitor's session, or another one of the same person. Those of a key may be other people's.
func (s *Service) EndOwnSession(ctx context.Context, v Visitor, id uuid.UUID) error {
	if id == uuid.Nil && v.Session.ID == uuid.Nil { // a cookie without a row can only end with all the others
		return s.p.People.Logout(ctx, v.Person)
	}
	return s.end(ctx, v.Principal, id, func(n Session) bool {
		return n.ID == v.Session.ID || n.Kind == OfPerson && n.OwnerID == v.Person.ID
	})
}

func (s *Service) end(ctx context.Context, who access.Principal, id uuid.UUID, may func(Session) bool) error {
	return s.p.Store.Update(ctx, "end session", func(tx *store.Tx) error {
		n, err := sessionByID(tx, id)
		if fault.Is(err, fault.NotFound) || err == nil && !may(n) {
			return fault.New(fault.NotFound, "session not found")
		}
		if err != nil {
			return err
		}
		if who.RoomGuest {
			owner, err := access.PrincipalByID(tx, n.OwnerID.String())
			if err != nil && !refused(err) {
				return err
			}
			if !owner.RoomGuest {
				return access.MayMakeRoomUser(who)
			}
		}
		right.Changing(tx, s.p.Hub, access.AccessKey{})
		if err := deleteSession(tx, id); err != nil {
			return err
		}
		return s.record(actingAs(ctx, who), tx, who.ID, audit.Done("session.ended", "session", id), map[string]any{"name": n.Name, "kind": n.Kind})
	})
}

// EndOtherSessions ends all of a person's sessions and returns one to replace the visitor's.
func (s *Service) EndOtherSessions(ctx context.Context, v Visitor) (out Entry, err error) {
	err = s.change(ctx, "end other sessions", v, func(tx *store.Tx) error {
		if err := s.p.People.EndSessions(ctx, tx, v.Person); err != nil {
			return err
		}
		out, err = s.replace(ctx, tx, v)
		return err
	})
	return out, err
}

// change runs a change to the visitor's own account, unless the session has ended meanwhile.
func (s *Service) change(ctx context.Context, op string, v Visitor, fn func(*store.Tx) error) error {
	if v.Session.Kind != OfPerson {
		return ErrNoAccount
	}
	return s.p.Store.Update(ctx, op, func(tx *store.Tx) error {
		if _, err := identity.StillProved(tx, v.Person.ID, v.since); err != nil {
			return err
		}
		if err := stillSignedIn(tx, v); err != nil {
			return err
		}
		return fn(tx)
	})
}

func stillSignedIn(tx store.Reader, v Visitor) error {
	if v.Session.ID == uuid.Nil {
		return nil
	}
	_, err := sessionByID(tx, v.Session.ID)
	if fault.Is(err, fault.NotFound) {
		return errSignedOut
	}
	return err
}

// ErrNoAccount refuses a key or the machine's administrator what only a person has.
var ErrNoAccount = fault.New(fault.Forbidden, "this needs a personal account: sign in with your email and password")
