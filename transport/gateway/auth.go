package gateway

import (
	"errors"
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/transport"
	"signalbox/transport/roomhttp"
)

// Cookie is the name of the cookie that proves a person (rooms A.6).
const Cookie = account.GatewayCookie

// The revisions of these routes that the server speaks, and the oldest it still serves.
const (
	revision       = 1
	oldestRevision = 1
)

func (s *Server) info() roomhttp.ServerInfo {
	return roomhttp.ServerInfo{Version: optional.Of(s.opts.Version),
		Contracts: map[string]roomhttp.Contract{"gateway-api": {Speaks: revision, Accepts: oldestRevision}}}
}

// user is a person as others see it.
type user struct {
	ID        uuid.UUID `json:"id"`
	Name      string    `json:"name"`
	Email     string    `json:"email"`
	Role      room.Role `json:"role"`
	Kind      string    `json:"kind"`
	Disabled  bool      `json:"disabled"`
	CreatedAt time.Time `json:"created_at"`
}

func userOf(p room.Person) user {
	return user{p.ID, p.Name, p.Email, p.Role, string(p.Kind), p.DisabledAt != nil, p.CreatedAt}
}

// signedIn is a person as it sees itself.
type signedIn struct {
	user
	Server roomhttp.ServerInfo `json:"server"`
}

// login signs a person in (rooms I).
func (s *Server) login(w http.ResponseWriter, r *http.Request) error {
	var in struct {
		Email    *string `json:"email"`
		Password *string `json:"password"`
		Code     string  `json:"code"`
	}
	if err := roomhttp.Decode(r, &in); err != nil {
		return hidePassword(err)
	}
	email, err := roomhttp.Need("email", in.Email)
	if err != nil {
		return err
	}
	password, err := roomhttp.Need("password", in.Password)
	if err != nil {
		return err
	}
	session, err := s.svc.Accounts.Login(r.Context(), email, secret.NewText(password), secret.NewText(in.Code))
	if err != nil {
		return err
	}
	return s.admit(w, r, session)
}

// hidePassword keeps what the decoder quotes of a broken body out of answers and logs.
func hidePassword(err error) error {
	var shape *roomhttp.ShapeError
	if errors.As(err, &shape) && shape.QuotesBody {
		return &roomhttp.ShapeError{Msg: "body: must be a JSON object of the fields of this route"}
	}
	return err
}

// admit answers with a session: the person, and the cookie.
func (s *Server) admit(w http.ResponseWriter, r *http.Request, session identity.Session) error {
	s.setCookie(w, r, session.Token.Reveal(), int(identity.SessionAge/time.Second))
	return roomhttp.Answer(w, r, signedIn{userOf(session.Person), s.info()})
}

// setCookie gives the cookie its flags (rooms A.6); maxAge below zero removes it.
func (s *Server) setCookie(w http.ResponseWriter, r *http.Request, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{Name: Cookie, Value: value, Path: "/", MaxAge: maxAge, HttpOnly: true,
		SameSite: http.SameSiteLaxMode, Secure: transport.OverTLS(r, s.opts.BehindProxy)})
}

// cookies are the gateway's own and then the console's: either proves a person.
func (s *Server) cookies(r *http.Request) []string {
	return transport.Cookies(r, Cookie, s.svc.Accounts.CookieName())
}

// refresh gives a signed-in person a cookie that lasts as long as a new one.
func (s *Server) refresh(w http.ResponseWriter, r *http.Request, _ room.Person) error {
	session, err := s.svc.Accounts.Refresh(r.Context(), s.cookies(r)...)
	if err != nil {
		return err
	}
	return s.admit(w, r, session)
}

// logout ends every session of the person, the console's too.
func (s *Server) logout(w http.ResponseWriter, r *http.Request, p room.Person) error {
	if err := s.svc.Identity.Logout(r.Context(), p); err != nil {
		return err
	}
	s.setCookie(w, r, "", -1)
	return roomhttp.Answer(w, r, done)
}

func (s *Server) me(r *http.Request, p room.Person) (any, error) {
	return signedIn{userOf(p), s.info()}, nil
}

// config says how people sign in; it is for everybody.
func (s *Server) config(w http.ResponseWriter, r *http.Request) error {
	return roomhttp.Answer(w, r, map[string]any{"password_login": s.svc.Accounts.Passwords(), "self_registration": false, "server": s.info()})
}

// users lists everybody, to admins.
func (s *Server) users(r *http.Request, p room.Person) (any, error) {
	if err := adminOnly(p); err != nil {
		return nil, err
	}
	people, err := s.svc.Identity.People(r.Context())
	return each(people, userOf), err
}

func (s *Server) createUser(r *http.Request, p room.Person) (any, error) {
	if err := adminOnly(p); err != nil {
		return nil, err
	}
	var in struct {
		Name     *string   `json:"name"`
		Email    *string   `json:"email"`
		Password *string   `json:"password"`
		Role     room.Role `json:"role"`
	}
	if err := roomhttp.Decode(r, &in); err != nil {
		return nil, hidePassword(err)
	}
	n := identity.NewPerson{Role: in.Role}
	var err error
	if n.Name, err = roomhttp.Need("name", in.Name); err != nil {
		return nil, err
	}
	if n.Email, err = roomhttp.Need("email", in.Email); err != nil {
		return nil, err
	}
	password, err := roomhttp.Need("password", in.Password)
	if err != nil {
		return nil, err
	}
	if n.Password = secret.NewText(password); password == "" {
		return nil, fault.Field("password", "must not be empty")
	}
	made, err := s.svc.Identity.CreatePerson(r.Context(), p.Actor(), n)
	return userOf(made), err
}

// key is a registration key without its text.
type key struct {
	ID        uuid.UUID        `json:"id"`
	Kind      identity.KeyKind `json:"kind"`
	Label     string           `json:"label"`
	CreatedAt time.Time        `json:"created_at"`
}

func keyOf(k identity.Key) key { return key{k.ID, k.Kind, k.Label, k.CreatedAt} }

// keys lists the person's own registration keys.
func (s *Server) keys(r *http.Request, p room.Person) (any, error) {
	list, err := s.svc.Identity.Keys(r.Context(), p.No, false)
	return each(list, keyOf), err
}

// createKey makes a registration key of the person and tells its text this once.
func (s *Server) createKey(r *http.Request, p room.Person) (any, error) {
	var in struct {
		Label *string `json:"label"`
	}
	if err := roomhttp.Decode(r, &in); err != nil {
		return nil, err
	}
	label, err := roomhttp.Need("label", in.Label)
	if err != nil {
		return nil, err
	}
	k, text, err := s.svc.Identity.CreateKey(r.Context(), p.Actor(), identity.NewKey{Kind: identity.KeyRegistration, Label: label})
	if err != nil {
		return nil, err
	}
	return struct {
		key
		Text string `json:"key"`
	}{keyOf(k), text.Reveal()}, nil
}

func (s *Server) revokeKey(r *http.Request, p room.Person) (any, error) {
	return done, s.svc.Identity.RevokeKey(r.Context(), p.Actor(), pathID(r, "id"))
}

func adminOnly(p room.Person) error {
	if p.Role != room.RoleAdmin {
		return fault.New(fault.Forbidden, "only an admin may do this")
	}
	return nil
}
