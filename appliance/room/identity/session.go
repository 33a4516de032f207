package identity

import (
	"context"
	"maps"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/store"
)

// SessionAge is how long a cookie is good for (rooms A.6).
const SessionAge = 24 * time.Hour

// maxCookie bounds what is parsed for a stranger. Ours have about 400 characters.
const maxCookie = 4096

// Session is a person who signed in, with the token that proves it until ExpiresAt.
type Session struct {
	Person    room.Person
	Token     secret.Text
	ExpiresAt time.Time
}

// claims are what a token states (rooms A.6). Email and Role decide nothing: they are read from the database at each request.
type claims struct {
	Email string `json:"email"`
	Role  string `json:"role"`
	// Since is the time in microseconds that voided the person's cookies before this one. A token whose Since is not the
	// stored one is void: iat counts whole seconds, which cannot order what happens within one.
	Since int64 `json:"since"`
	// Session names the stored session. Tokens of releases that stored none lack it.
	Session uuid.UUID `json:"sid,omitzero"`
	jwt.RegisteredClaims
}

// sessions signs and checks tokens.
type sessions struct {
	keys   [][]byte // the current one first
	parser *jwt.Parser
}

func newSessions(k Keys) sessions {
	s := sessions{parser: jwt.NewParser(jwt.WithValidMethods([]string{"HS256"}), jwt.WithoutClaimsValidation())}
	for _, master := range append([]secret.Bytes{k.Current}, k.Previous...) {
		s.keys = append(s.keys, secret.SessionKey(master.Reveal()).Reveal())
	}
	return s
}

// issue signs a token for the person.
func (s sessions) issue(p room.Person, session uuid.UUID, since, now time.Time) (Session, error) {
	now = now.Truncate(time.Second)
	out := Session{Person: p, ExpiresAt: now.Add(SessionAge)}
	t := jwt.NewWithClaims(jwt.SigningMethodHS256, &claims{Email: p.Email, Role: string(p.Role), Since: since.UnixMicro(), Session: session,
		RegisteredClaims: jwt.RegisteredClaims{Subject: p.ID.String(), IssuedAt: jwt.NewNumericDate(now),
			ExpiresAt: jwt.NewNumericDate(out.ExpiresAt)}})
	text, err := t.SignedString(s.keys[0])
	if err != nil {
		return Session{}, fault.Wrap(fault.Internal, err, "sign a session")
	}
	out.Token = secret.NewText(text)
	return out, nil
}

// check returns whom a token names, and its claims: nil when it is no good. Any key of ours may have signed it.
func (s sessions) check(token string, now time.Time) (uuid.UUID, *claims) {
	if token == "" || len(token) > maxCookie {
		return uuid.Nil, nil
	}
	for _, key := range s.keys {
		var c claims
		t, err := s.parser.ParseWithClaims(token, &c, func(*jwt.Token) (any, error) { return key, nil })
		if err != nil || !t.Valid {
			continue
		}
		// A clock that was put back does not void what was issued before; the end counts alone.
		if c.ExpiresAt == nil || c.IssuedAt == nil || !now.Before(c.ExpiresAt.Time) {
			return uuid.Nil, nil
		}
		if id, err := uuid.Parse(c.Subject); err == nil {
			return id, &c
		}
	}
	return uuid.Nil, nil
}

// Proof is a person who has shown a credential. It holds until their sessions are ended: see StillProved.
type Proof struct {
	Person room.Person
	Since  time.Time // when they were last ended
}

// CheckPassword proves a person by e-mail address and password. addr is the client's address, for the limit on failures.
// Unauthenticated when there is no such person or another password, which cannot be told apart, also not by time;
// Forbidden when the password is right and the person disabled; RateLimited after too many failures.
func (d *Identity) CheckPassword(ctx context.Context, email string, password secret.Text, addr string) (Proof, error) {
	if err := d.PasswordsAllowed(); err != nil {
		return Proof{}, err
	}
	email, err := CleanEmail(email)
	if err != nil || len(password.Reveal()) > maxPassword {
		email, password = "", secret.Text{} // hashed all the same
	}
	pass, err := d.attempts.begin(email, addr)
	if err != nil {
		if d.attempts.firstLockout(email, addr) {
			p, _, _ := d.secretsOf(ctx, email) // the row is worth having without the person too
			d.LoginFailed(ctx, p, "locked_out", nil)
		}
		return Proof{}, err
	}
	p, s, err := d.secretsOf(ctx, email)
	if err != nil {
		pass.undecided()
		return Proof{}, err
	}
	ok, stale, err := d.hasher.verify(ctx, s.PasswordHash, password)
	switch {
	case err != nil:
		pass.undecided()
		return Proof{}, err
	case !ok:
		d.LoginFailed(ctx, p, "wrong_credentials", nil)
		return Proof{}, fault.New(fault.Unauthenticated, "wrong e-mail address or password")
	}
	if p.DisabledAt != nil { // stays counted, or one person could use up the rows of failures
		d.LoginFailed(ctx, p, "disabled", nil)
		return Proof{}, disabled(p)
	}
	pass.succeeded()
	if stale {
		d.rehash(ctx, p, s.PasswordHash, password)
	}
	return Proof{p, s.SessionsAfter}, nil
}

// secretsOf reads what a sign-in is checked against; nothing for an address nobody has.
func (d *Identity) secretsOf(ctx context.Context, email string) (p room.Person, s Secrets, err error) {
	err = d.st.View(ctx, func(tx store.Reader) error {
		p, s, err = personSecrets(tx, email)
		return err
	})
	if fault.Is(err, fault.NotFound) {
		return room.Person{}, Secrets{}, nil
	}
	return p, s, err
}

// LoginFailed records a failed sign-in, also when the client has not waited for the answer.
// The text that was typed as an address is not recorded: it may be a password.
func (d *Identity) LoginFailed(ctx context.Context, p room.Person, reason string, more map[string]any) {
	if !d.attempts.mayRecord() {
		return
	}
	e := audit.Entry{Action: "person.login.failed", TargetType: "person", Result: audit.Failed, Outcome: audit.Deny}
	if p.No != 0 {
		e.TargetID = optional.Of(p.ID.String())
	}
	facts := map[string]any{"known": p.No != 0, "reason": reason}
	maps.Copy(facts, more)
	err := d.st.Update(context.WithoutCancel(ctx), "audit failed login", func(tx *store.Tx) error {
		return room.Audit(ctx, tx, d.log, room.OriginOf(ctx).Principal, e, facts)
	})
	if err != nil {
		d.opts.Trouble("audit failed login", err)
	}
}

// rehash stores a password under the parameters of today. That it failed is no reason to refuse the person.
func (d *Identity) rehash(ctx context.Context, p room.Person, old string, password secret.Text) {
	hash, err := d.hasher.hash(ctx, password)
	if err == nil {
		err = d.st.Update(ctx, "rehash password", func(tx *store.Tx) error {
			_, now, err := personSecrets(tx, p.Email)
			if err != nil || now.PasswordHash != old { // it was changed meanwhile
				return err
			}
			return setPersonPassword(tx, p.No, hash)
		})
	}
	if err != nil {
		d.opts.Trouble("rehash password", err)
	}
}

// StillProved returns a person as the database knows them now. Unauthenticated when their sessions were ended after the proof;
// Forbidden when they are disabled.
func StillProved(tx store.Reader, id uuid.UUID, since time.Time) (room.Person, error) {
	p, now, err := personSessions(tx, id)
	switch {
	case fault.Is(err, fault.NotFound):
		return room.Person{}, noSession()
	case err != nil:
		return room.Person{}, err
	case p.DisabledAt != nil:
		return room.Person{}, disabled(p)
	case !now.Equal(since):
		return room.Person{}, noSession()
	}
	return p, nil
}

// Token is what a gateway cookie states.
type Token struct {
	PersonID, SessionID uuid.UUID
	Since, ExpiresAt    time.Time
}

// IssueToken signs a gateway cookie for a stored session.
func (d *Identity) IssueToken(p Proof, session uuid.UUID) (Session, error) {
	return d.sessions.issue(p.Person, session, p.Since, d.clock.Now())
}

// ReadToken checks a cookie's signature and age, and nothing else. Unauthenticated when it is not ours or has expired.
func (d *Identity) ReadToken(cookie string) (Token, error) {
	id, stated := d.sessions.check(cookie, d.clock.Now())
	if stated == nil {
		return Token{}, noSession()
	}
	return Token{id, stated.Session, time.UnixMicro(stated.Since), stated.ExpiresAt.Time}, nil
}

// Logout ends every session of the person.
func (d *Identity) Logout(ctx context.Context, by room.Person) error {
	return d.changePerson(ctx, "log out", by.ID, func(tx *store.Tx, p *room.Person) error { return d.EndSessions(ctx, tx, *p) })
}

// EndSessions is Logout in the caller's transaction.
func (d *Identity) EndSessions(ctx context.Context, tx *store.Tx, p room.Person) error {
	if err := d.endSessions(tx, &p); err != nil {
		return err
	}
	return d.record(ctx, tx, p.Actor(), "person.sessions.ended", "person", p.ID, nil)
}

// endSessions voids every cookie of the person.
func (d *Identity) endSessions(tx *store.Tx, p *room.Person) error {
	_, since, err := personSessions(tx, p.ID)
	if err != nil {
		return err
	}
	at := tx.Now()
	if !at.After(since) {
		at = since.Add(time.Microsecond)
	}
	d.opts.RightsChanging(tx)
	return setPersonSessions(tx, p.No, at)
}

func noSession() error { return fault.New(fault.Unauthenticated, "not signed in") }

func disabled(p room.Person) error {
	if p.Suspension != "" {
		return fault.New(fault.Forbidden, "this account is suspended: sign in with single sign-on, or ask an admin to enable it")
	}
	return fault.New(fault.Forbidden, "this account is disabled")
}
