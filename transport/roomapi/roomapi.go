package roomapi

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/rs/zerolog"

	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/operation"
	"signalbox/appliance/room/timeline"
	"signalbox/transport"
	"signalbox/transport/roomhttp"
)

// Operations is the table of operations; *operation.Table is one.
type Operations interface {
	Schemas(caller room.Agent) json.RawMessage
	Call(ctx context.Context, c operation.Call) (any, error)
}

// Services are what the routes are a face of.
type Services struct {
	Identity    *identity.Identity
	Operations  Operations
	Timeline    *timeline.Timeline
	Media       *media.Media
	Connections *connection.Registry
}

// Options of a Server.
type Options struct {
	Version string // of the server; "": not told
	Log     zerolog.Logger
}

// Server serves the routes.
type Server struct {
	svc  Services
	opts Options
}

// New returns a Server.
func New(s Services, o Options) *Server { return &Server{svc: s, opts: o} }

// Routes registers the routes.
func (s *Server) Routes(mux transport.Router) {
	callers := identity.WithRunTokens{Identity: s.svc.Identity}.AuthenticateAgent // only operations take run tokens
	mux.HandleFunc("POST /agents", s.register)
	mux.HandleFunc("POST /agents/register-known", s.registerKnown)
	mux.HandleFunc("POST /agents/register-known-bulk", s.registerKnownBulk)
	mux.HandleFunc("DELETE /agents/{agent_id}", s.deleteAgent)
	mux.HandleFunc("GET /agents/{agent_id}/ops", s.provedBy(callers, s.operations))
	mux.HandleFunc("POST /agents/{agent_id}/ops/{name}", s.provedBy(callers, s.call))
	mux.HandleFunc("POST /agents/{agent_id}/message", s.agent(s.message))
	mux.HandleFunc("POST /agents/{agent_id}/typing", s.agent(s.typing))
	mux.HandleFunc("POST /agents/{agent_id}/runtime-state", s.agent(s.runtimeState))
	mux.HandleFunc("GET /agents/{agent_id}/rooms/{room_id}/media", s.agent(s.whileKeyHolds(s.download)))
	mux.HandleFunc("POST /agents/{agent_id}/rooms/{room_id}/media", s.agent(s.whileKeyHolds(s.upload)))
	mux.HandleFunc("POST /agents/{agent_id}/runs/poll", s.agent(s.pollRuns))
	mux.HandleFunc("POST /agents/{agent_id}/runs/fail", s.agent(s.failRun))
	mux.HandleFunc("GET /version", s.version)
}

// handler answers a request of the agent, or returns the error to answer with.
type handler func(w http.ResponseWriter, r *http.Request, a room.Agent) error

// agent lets the agent of the path pass with its own key (rooms A.2).
func (s *Server) agent(h handler) http.HandlerFunc {
	return s.provedBy(s.svc.Identity.AuthenticateAgent, h)
}

func (s *Server) provedBy(prove func(ctx context.Context, authorization string) (room.Agent, error), h handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r = roomhttp.WithOrigin(r)
		a, err := prove(r.Context(), r.Header.Get("Authorization"))
		if err == nil {
			err = roomhttp.OwnPath(r, a)
		}
		if err == nil {
			roomhttp.ProveAgentAfterBody(r, prove, a)
			err = h(w, r, a)
		}
		if err != nil {
			s.fail(w, r, err)
		}
	}
}

// whileKeyHolds ends a handler that lasts when the agent's key does.
func (s *Server) whileKeyHolds(h handler) handler {
	return func(w http.ResponseWriter, r *http.Request, a room.Agent) error {
		held, err := s.svc.Identity.HoldAgentKey(r.Context(), a.No, r.Header.Get("Authorization"))
		if err != nil {
			return err
		}
		defer held.Release()
		return transport.Guarded(w, r, held, func(w http.ResponseWriter, r *http.Request) error { return h(w, r, a) })
	}
}

// fail answers with an error. What the server did wrong is logged with its cause, which the caller is not told.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	transport.LogFailure(s.opts.Log, r, err, r.Context().Err() != nil, "request of a room agent failed")
	roomhttp.WriteError(w, r, err)
}

func (s *Server) version(w http.ResponseWriter, r *http.Request) {
	if _, err := s.svc.Identity.AuthenticateAgent(r.Context(), r.Header.Get("Authorization")); err != nil {
		s.fail(w, r, err)
		return
	}
	_ = roomhttp.Answer(w, r, roomhttp.InfoForAgents(s.opts.Version))
}
