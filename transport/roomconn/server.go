package roomconn

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/refusal"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/feed"
	"signalbox/transport"
	"signalbox/transport/roomhttp"
	"signalbox/transport/session"
)

// Authenticator proves agents.
type Authenticator interface {
	// AuthenticateAgent proves an Authorization header (rooms A.1). What proves nothing is Unauthenticated.
	AuthenticateAgent(ctx context.Context, authorization string) (room.Agent, error)
	// HoldAgent holds a right that ends with the agent, HoldAgentKey one that also ends with its key.
	HoldAgent(ctx context.Context, agentNo int64) (*right.Right, error)
	HoldAgentKey(ctx context.Context, agentNo int64, authorization string) (*right.Right, error)
}

// Clients records which agents a Switch client serves; *timeline.Timeline is one.
type Clients interface {
	ServeClient(ctx context.Context, agentNo int64) (done func(), err error)
}

// Services are what the streams are wired to.
type Services struct {
	Agents   Authenticator
	Registry *connection.Registry
	Feed     *feed.Feed
	Clients  Clients
	Clock    clock.Clock
	Log      zerolog.Logger
	Metrics  *Metrics      // nil: of its own, registered nowhere
	Refused  *refusal.Book // may be nil
}

// Options of a Server. Zero values take the defaults named.
type Options struct {
	Version   string // of connection_state; "" is unknown
	RemoveSSE bool   // answer 410 transport_removed instead of streaming (rooms G.1)
	// WriteTimeout bounds one write to a socket; 10 s. That of an event stream is transport.Front's.
	WriteTimeout time.Duration
}

// Server carries events to agents. Create it with New, add it to a mux with Routes.
type Server struct {
	svc    Services
	opts   Options
	plane  *session.Plane
	opened atomic.Int64 // sockets so far
}

const (
	// maxFrame is the largest frame a client may send (rooms K).
	maxFrame = 64 << 10
	// queuedFrames is how many frames may wait for one socket beside the page being written (rooms K).
	queuedFrames = 64
)

// closeCodes follows rooms B.3 and C.7.
var closeCodes = map[session.Reason]session.CloseCode{
	session.Normal:          {Code: 1000},
	session.PeerClosed:      {Code: 1000},
	session.Replaced:        {Code: 1000, Text: "taken over by another stream"},
	session.Lapsed:          {Code: 1000, Text: "no pong in time"},
	session.Evicted:         {Code: 1000, Text: "evicted"},
	session.Draining:        {Code: 1012, Text: "restarting, come back"},
	session.Oversize:        {Code: 1009, Text: "frame above 64 KiB"},
	session.Unauthenticated: {Code: 4401, Text: "missing or invalid key"},
	session.Denied:          {Code: 4403, Text: "source address is not allowed for this surface"},
	session.Internal:        {Code: 1011, Text: "delivery failed"},
	session.Panic:           {Code: 1011, Text: "delivery failed"},
}

// New adds the plane of room agents to the session group.
func New(group *session.Group, s Services, o Options) *Server {
	if s.Clock == nil {
		s.Clock = clock.System()
	}
	if s.Metrics == nil {
		s.Metrics = NewMetrics(nil)
	}
	v := &Server{svc: s, opts: o}
	v.plane = group.NewPlane(session.Options{
		Kind:         "room",
		Outgoing:     session.Text,
		MaxMessage:   maxFrame,
		QueueFrames:  queuedFrames,
		WriteTimeout: o.WriteTimeout,
		Codes:        closeCodes,
	})
	return v
}

// Routes registers the routes of streams and of what goes with them.
func (v *Server) Routes(mux transport.Router) {
	mux.HandleFunc("GET /agents/{agent_id}/connection/ws", v.serveSocket)
	mux.HandleFunc("GET /agents/{agent_id}/events", v.serveEvents)
	for path, handle := range map[string]func(*call) (any, error){
		"connection/beat":        v.beat,
		"connection/subscribe":   v.subscribe,
		"connection/unsubscribe": v.unsubscribe,
		"connection/placements":  v.place,
		"connection/close":       v.closeConnection,
		"leases/renew":           v.renewLease,
	} {
		mux.HandleFunc("POST /agents/{agent_id}/"+path, func(w http.ResponseWriter, r *http.Request) { v.serveCall(w, r, handle) })
	}
}

// caller is what a stream needs of its request, kept apart from it because a socket outlives its request.
type caller struct {
	authorization string
	pathID        string
	query         string
	lastEventID   string
}

func callerOf(r *http.Request) caller {
	return caller{authorization: r.Header.Get("Authorization"), pathID: r.PathValue("agent_id"), query: r.URL.RawQuery}
}

// authenticate is check 1 of rooms B.2.
func (v *Server) authenticate(ctx context.Context, c caller) (room.Agent, error) {
	a, err := v.svc.Agents.AuthenticateAgent(ctx, c.authorization)
	if err != nil {
		return a, err
	}
	return a, ownPath(a, c.pathID)
}

// ownPath refuses a key on the path of another agent (rooms A.2).
func ownPath(a room.Agent, pathID string) error {
	if id, err := uuid.Parse(pathID); err != nil || id != a.ID {
		return fault.New(fault.Forbidden, "the key is not that of the agent in the path")
	}
	return nil
}

// attach runs checks 1 and 3 to 12 of rooms B.2 and opens the reading of the stream, subscribed before anything is read. The
// caller must close the pump.
func (v *Server) attach(ctx context.Context, c caller, t connection.Transport, enc encoder, wake func()) (*pump, *page, error) {
	a, err := v.authenticate(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	o, err := parseOpening(c.query, c.lastEventID)
	if err != nil {
		return nil, nil, err
	}
	held, err := v.hold(ctx, a, c, t)
	if err != nil {
		return nil, nil, err
	}
	o.AgentNo, o.AgentID, o.AgentName, o.Transport = a.No, a.ID, a.Name, t
	stream, err := v.svc.Registry.Attach(ctx, o.Request, wake)
	if err != nil {
		held.Release()
		return nil, nil, o.rooms.respell(err)
	}
	p := &pump{srv: v, stream: stream, enc: enc, reader: v.svc.Feed.NewReader(a.No, wake), right: held,
		unwatch: context.AfterFunc(held.Context(), wake), served: func() {}}
	if artifact := o.Declared.Artifact; artifact == nil || *artifact != room.RunnerArtifact {
		p.served = v.serveClient(ctx, a)
	}
	first, err := p.open(ctx, feed.Start{Head: stream.StartsAtHead(), After: stream.Cursor()}, t == connection.SSE)
	if err != nil {
		p.close()
		return nil, nil, failedOpen(err)
	}
	return p, first, nil
}

// serveClient fails no request, because a full disk must not stop reading.
func (v *Server) serveClient(ctx context.Context, a room.Agent) (done func()) {
	done, err := v.svc.Clients.ServeClient(ctx, a.No)
	if err != nil && ctx.Err() == nil {
		v.svc.Log.Warn().Err(err).Str("agent", a.Name).Msg("cannot record that a client has replaced the agent's MCP host or runner")
	}
	return done
}

// hold holds the right to a stream until its pump is closed. The protocol promises that the key of a socket is checked once,
// when it opens (rooms A.2), so a socket outlives a rotation.
func (v *Server) hold(ctx context.Context, a room.Agent, c caller, t connection.Transport) (*right.Right, error) {
	ctx = context.WithoutCancel(ctx)
	if t == connection.WebSocket {
		return v.svc.Agents.HoldAgent(ctx, a.No)
	}
	return v.svc.Agents.HoldAgentKey(ctx, a.No, c.authorization)
}

// failedOpen is a reading that did not begin after the attach did. It is ours, whatever the code says, unless the agent
// is gone.
func failedOpen(err error) error {
	if fault.Is(err, fault.NotFound) {
		return room.ErrAgentDeleted
	}
	return err
}

// isRefusal tells what a client is told by a status from what is our failure (rooms B.3).
func isRefusal(err error) bool {
	status := roomhttp.Status(err)
	return status >= 400 && status < 500 && !fault.Is(err, fault.Canceled)
}

// logFailure records what is no refusal.
func (v *Server) logFailure(err error, what string) {
	if errors.Is(err, context.Canceled) {
		return
	}
	v.svc.Log.Error().Err(err).Msg(what)
}
