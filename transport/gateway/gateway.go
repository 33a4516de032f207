package gateway

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/reading"
	"signalbox/appliance/room/timeline"
	"signalbox/transport"
	"signalbox/transport/roomhttp"
	"signalbox/transport/sso"
)

// Services are what the routes are a face of.
type Services struct {
	Accounts    *account.Service
	Identity    *identity.Identity
	Directory   *directory.Directory
	Timeline    *timeline.Timeline
	Reading     *reading.Service
	Media       *media.Media
	Connections *connection.Registry
	Hub         *wake.Hub // carries timeline.RoomKey and timeline.PersonKey
}

// Options of a Server.
type Options struct {
	// Proxy signs users in to the console; may be nil.
	Proxy *sso.Proxy
	// Epoch names the numbering of messages; a restored database has another.
	Epoch   string
	Version string // of the server; "": not told
	Origin  string // of server.public_url, which a proxy may not pass on as Host; may be empty
	// BehindProxy says that TLS ends at a proxy in front: cookies are Secure unless the proxy says that it was asked over
	// plain HTTP.
	BehindProxy bool
	Clock       clock.Clock // nil is the system's
	Log         zerolog.Logger
	// StreamsEach is how many event streams one person may have; 0 is 16.
	StreamsEach int
}

// Server serves the routes.
type Server struct {
	svc     Services
	opts    Options
	origins *http.CrossOriginProtection
	streams *transport.Quota // of event streams: each holds a goroutine and a place in the hub for every room
}

// New returns a Server.
func New(s Services, o Options) (*Server, error) {
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.StreamsEach <= 0 {
		o.StreamsEach = 16
	}
	origins := http.NewCrossOriginProtection()
	if o.Origin != "" {
		if err := origins.AddTrustedOrigin(o.Origin); err != nil {
			return nil, err
		}
	}
	return &Server{svc: s, opts: o, origins: origins, streams: transport.NewQuota(maxStreams, int64(o.StreamsEach))}, nil
}

// Routes registers the routes.
func (s *Server) Routes(mux transport.Router) {
	mux.HandleFunc("POST /gateway/auth/login", s.public(s.login))
	mux.HandleFunc("GET /gateway/auth/config", s.public(s.config))
	handle := func(pattern string, h handler) {
		method, path, _ := strings.Cut(pattern, " ")
		mux.HandleFunc(method+" /gateway"+path, s.person(h))
	}
	handle("POST /auth/refresh", s.refresh)
	handle("POST /auth/logout", s.logout)
	handle("GET /rooms/{room}/media", s.whileSignedIn(s.download))
	handle("POST /rooms/{room}/media", s.whileSignedIn(s.upload))
	handle("GET /chats/events", s.whileSignedIn(s.events))
	handle("POST /rooms", answering(http.StatusCreated, s.createRoom))
	for pattern, q := range map[string]question{
		"GET /auth/me":                          s.me,
		"GET /users":                            s.users,
		"POST /users":                           s.confirmed(s.createUser),
		"GET /api-keys":                         s.keys,
		"POST /api-keys":                        s.confirmed(s.createKey),
		"DELETE /api-keys/{id}":                 s.revokeKey,
		"GET /agents":                           s.agents,
		"POST /agents/register":                 s.confirmed(s.register),
		"POST /agents/register-other":           s.confirmed(s.registerOther),
		"GET /agents/{agent}":                   s.agent,
		"DELETE /agents/{agent}":                s.deleteAgent,
		"PUT /agents/{agent}/addressing-policy": s.setPolicy,
		"GET /rooms":                            s.rooms,
		"GET /rooms/{room}":                     s.room,
		"PATCH /rooms/{room}":                   s.updateRoom,
		"DELETE /rooms/{room}":                  s.deleteRoom,
		"POST /rooms/{room}/archive":            s.archive,
		"POST /rooms/{room}/unarchive":          s.unarchive,
		"POST /rooms/{room}/agents":             s.addAgents,
		"PATCH /rooms/{room}/agents/{agent}":    s.changeMember,
		"DELETE /rooms/{room}/agents/{agent}":   s.removeAgent,
		"GET /rooms/{room}/roles":               s.roles,
		"POST /rooms/{room}/roles":              s.createRole,
		"GET /rooms/{room}/roles/{role}":        s.role,
		"PATCH /rooms/{room}/roles/{role}":      s.editRole,
		"DELETE /rooms/{room}/roles/{role}":     s.deleteRole,
		"GET /chats":                            s.chats,
		"POST /chats":                           s.createChat,
		"GET /chats/{room}/messages":            s.messages,
		"POST /chats/{room}/messages":           s.post,
		"POST /chats/{room}/members":            s.addMember,
	} {
		handle(pattern, answering(http.StatusOK, q))
	}
}

// handler answers a request of a person, or returns the error to answer with.
type handler func(w http.ResponseWriter, r *http.Request, p room.Person) error

// question is a handler that returns the body of its answer, which counts only without an error.
type question func(r *http.Request, p room.Person) (any, error)

func answering(status int, q question) handler {
	return func(w http.ResponseWriter, r *http.Request, p room.Person) error {
		body, err := q(r, p)
		if err == nil {
			transport.WriteJSON(w, r, status, body)
		}
		return err
	}
}

// public passes everybody on.
func (s *Server) public(h func(w http.ResponseWriter, r *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r = roomhttp.WithOrigin(r.WithContext(s.opts.Proxy.WithUser(r.Context(), r)))
		err := s.sameOrigin(r)
		if err == nil {
			err = h(w, r)
		}
		if err != nil {
			s.fail(w, r, err)
		}
	}
}

// person lets whoever the cookie proves pass (rooms A.6).
func (s *Server) person(h handler) http.HandlerFunc {
	return s.public(func(w http.ResponseWriter, r *http.Request) error {
		v, err := s.svc.Accounts.AuthenticatePerson(r.Context(), s.cookies(r)...)
		if err != nil {
			return err
		}
		if err := checkPath(r); err != nil {
			return err
		}
		transport.ProveAfterBody(r, func() error {
			now, err := s.svc.Accounts.AuthenticatePerson(r.Context(), s.cookies(r)...)
			if err == nil && now.Session.ID != v.Session.ID {
				err = fault.New(fault.Unauthenticated, "not signed in")
			}
			if err == nil && v.Person.Role == room.RoleAdmin {
				err = adminOnly(now.Person)
			}
			if err == nil && v.Person.Role != room.RoleGuest {
				err = room.RefuseGuest(now.Person.Actor())
			}
			return err
		})
		return h(w, r, v.Person)
	})
}

// whileSignedIn ends a handler that lasts when the session does.
func (s *Server) whileSignedIn(h handler) handler {
	return func(w http.ResponseWriter, r *http.Request, p room.Person) error {
		held, err := s.svc.Accounts.HoldPerson(r.Context(), s.cookies(r)...)
		if err != nil {
			return err
		}
		defer held.Release()
		return transport.Guarded(w, r, held, func(w http.ResponseWriter, r *http.Request) error { return h(w, r, p) })
	}
}

// sameOrigin refuses a change that a browser says another site asked for: the cookie would come along.
func (s *Server) sameOrigin(r *http.Request) error {
	if err := s.origins.Check(r); err != nil {
		return fault.Wrap(fault.Forbidden, err, "requests from other sites are not taken")
	}
	return nil
}

// fail answers with an error. What the server did wrong is logged with its cause, which the caller is not told.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	transport.LogFailure(s.opts.Log, r, err, r.Context().Err() != nil, "request of a person failed")
	transport.SetRetryAfter(w, err)
	roomhttp.WriteErrorJSON(w, r, err)
}

// done answers what changed something and has nothing to show.
var done = map[string]bool{"ok": true}

// each shows the elements of a list. The result is never nil, which would be null.
func each[T, Shown any](list []T, show func(T) Shown) []Shown {
	out := make([]Shown, len(list))
	for i, v := range list {
		out[i] = show(v)
	}
	return out
}

// checkPath refuses a path with a text that is no id in the place of one: it names nothing.
func checkPath(r *http.Request) error {
	for _, name := range []string{"room", "agent", "id"} {
		if text := r.PathValue(name); text != "" {
			if _, err := uuid.Parse(text); err != nil {
				return fault.New(fault.NotFound, "%s not found", map[string]string{"id": "key", "room": "room", "agent": "agent"}[name])
			}
		}
	}
	return nil
}

// pathID is an id that checkPath has passed.
func pathID(r *http.Request, name string) uuid.UUID { return uuid.MustParse(r.PathValue(name)) }

// needID returns the id in a required field.
func needID(field string, v *string) (uuid.UUID, error) {
	text, err := roomhttp.Need(field, v)
	if err != nil {
		return uuid.Nil, err
	}
	return parseID(field, text)
}

func parseID(field, text string) (uuid.UUID, error) {
	id, err := uuid.Parse(text)
	if err != nil {
		return id, fault.Field(field, "must be an id, which is a UUID")
	}
	return id, nil
}

// query reads a whole number of the query.
func query(r *http.Request, name string, otherwise, least, most int64) (int64, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		return 0, fault.Field(name, "must be a whole number from %d to %d", least, most)
	}
	return n, nil
}
