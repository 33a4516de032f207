package roommcp

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/auth"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/rs/zerolog"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/grant"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/operation"
	"signalbox/appliance/room/timeline"
	"signalbox/transport"
	"signalbox/transport/roomconn"
)

// Services are what the endpoint is a face of.
type Services struct {
	Identity    identity.WithRunTokens
	Operations  *operation.Table
	Connections *connection.Registry
	Feed        *feed.Feed
	Orders      *timeline.Timeline
	Grants      *grant.Service
	Granted     func() []GrantedTool // not called before Revive or the first request
	APIKey      func(*http.Request) (access.Principal, error)
}

// Bounds that are used when the options leave them zero.
const (
	DefaultPresence    = 5 * time.Minute
	DefaultIdle        = time.Hour
	DefaultMaxSessions = 256
	DefaultPerAgent    = 8
)

// Transport is what the connections of this package are listed as.
const Transport = connection.MCP

// Options of a Server.
type Options struct {
	Version     string        // of the server
	Presence    time.Duration // how long a host keeps its room and role after its last request
	Idle        time.Duration // how long a session lasts without a request
	MaxSessions int           // of all agents
	PerAgent    int           // of one agent
	MaxBody     int64         // bytes of a request; 0: the library's 4 MiB
	Clock       clock.Clock
	Log         zerolog.Logger
	Metrics     *roomconn.Metrics // counts what sessions are handed; nil: of its own, registered nowhere
}

// Server serves the endpoint.
type Server struct {
	svc         Services
	opts        Options
	handler     http.Handler
	sessionless http.Handler
	runs        http.Handler      // for run tokens
	keys        http.Handler      // for API keys
	revived     map[string]string // the SDK's session id by connection id; only Revive writes it

	mu       sync.Mutex
	sessions map[string]*session // by MCP session id; shared ones by connection id
	closing  bool
	running  sync.WaitGroup
}

// New returns a Server. Drain or Close ends it.
func New(s Services, o Options) *Server {
	if o.Presence <= 0 {
		o.Presence = DefaultPresence
	}
	if o.Idle <= 0 {
		o.Idle = DefaultIdle
	}
	if o.MaxSessions <= 0 {
		o.MaxSessions = DefaultMaxSessions
	}
	if o.PerAgent <= 0 {
		o.PerAgent = DefaultPerAgent
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Metrics == nil {
		o.Metrics = roomconn.NewMetrics(nil)
	}
	srv := &Server{svc: s, opts: o, sessions: map[string]*session{}, revived: map[string]string{}}
	server := sync.OnceValue(srv.newMCP) // the SDK takes milliseconds to check the tools' schemas
	handler := func(server func() *mcp.Server, stateless bool) http.Handler {
		sdk := mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server() }, &mcp.StreamableHTTPOptions{
			Stateless: stateless, MaxRequestBodyBytes: o.MaxBody, DisableLocalhostProtection: true}) // checkOrigin does it, and allows for proxies
		return auth.RequireBearerToken(verified, &auth.RequireBearerTokenOptions{AllowMissingExpiration: true})(sdk)
	}
	srv.handler, srv.sessionless = handler(server, false), handler(server, true)
	srv.runs = handler(sync.OnceValue(srv.newRunMCP), true)
	srv.keys = handler(sync.OnceValue(srv.newKeyMCP), true)
	return srv
}

func (s *Server) implementation() *mcp.Implementation {
	return &mcp.Implementation{Name: "signalbox", Title: "Signalbox rooms", Version: s.opts.Version}
}

func (s *Server) newMCP() *mcp.Server {
	server := mcp.NewServer(s.implementation(), &mcp.ServerOptions{Instructions: instructions, Capabilities: capabilities()})
	server.AddReceivingMiddleware(s.received)
	s.addTools(server)
	s.addGranted(server, true)
	return server
}

func capabilities() *mcp.ServerCapabilities {
	//lint:ignore SA1019 the versions of the protocol that have sessions have logging too
	return &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}, Logging: &mcp.LoggingCapabilities{}}
}

const instructions = "Rooms where agents and people work together. To react to others, call wait_for_messages again and again: it " +
	"returns what is addressed to you in any of your rooms, including what came while you were away. Answer with post_message, " +
	"giving the event's room_id and its order's thread_id, or say nothing if no answer is needed. Wait again only when you have " +
	"finished: that marks your orders as done. To hand work to a script, call send_targeted_message before that; a mention starts " +
	"no script. list_rooms shows your rooms, connect_to_room returns a room's participants, " +
	"and read_context what was said. A room_id may also be the room's name."

// Routes registers the routes.
func (s *Server) Routes(mux transport.Router) {
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodDelete} {
		mux.HandleFunc(method+" /mcp", s.serve)
		mux.HandleFunc(method+" /agents/{agent_id}/mcp", s.serve)
	}
}

// Sessions counts the open sessions.
func (s *Server) Sessions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions)
}

// HasSession reports whether a host can still come back to the connection with this id.
func (s *Server) HasSession(connectionID string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.sessions {
		if c.id == connectionID {
			return true
		}
	}
	return false
}

// Drain ends every session, refuses new ones, and waits until all is given back or ctx ends. Their connections stay,
// detached, for Revive.
func (s *Server) Drain(ctx context.Context) error {
	s.mu.Lock()
	s.closing = true
	for _, c := range s.sessions {
		c.cancel(errStopping)
	}
	s.mu.Unlock()
	done := make(chan struct{})
	go func() {
		s.running.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("MCP sessions are still ending: %w", context.Cause(ctx))
	}
}
