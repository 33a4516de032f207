package agentconn

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/transport"
	"signalbox/transport/agentwire"
	"signalbox/transport/session"
)

// WebSocketPath is where agents connect (agents B.1).
const WebSocketPath = "/ws/agent"

// Keepalive of the WebSocket layer (agents B.1).
const (
	pingInterval = 60 * time.Second
	pongWait     = 60 * time.Second
)

// maxSockets bounds the sockets of all agents together, handshakes included: at about 10 KiB each they stay far below what
// a small machine has. More are refused with 503 before the upgrade.
const maxSockets = 20_000

// queuedFrames is how many frames may wait for one socket: acknowledgements and commands are small, so their bytes are
// the bound that counts.
const queuedFrames = 16 << 10

// WebSocketOptions configure the WebSocket transport.
type WebSocketOptions struct {
	Version       string        // brain_version of hello_ack
	Heartbeat     time.Duration // heartbeat_interval_seconds of hello_ack
	MaxFrame      int           // bytes; the smaller of the two settings
	IdleTimeout   time.Duration // no message for this long ends the session
	FirstFrame    time.Duration // deadline of the hello
	PerAgentCap   int           // most worker slots of one agent; 0: none
	IngestQueue   int           // most frames waiting for the database, per connection
	CommitDelay   time.Duration // how long routine frames may wait for a shared commit; 0: not at all
	ProjectSecret func(project uuid.UUID) secret.Bytes
	// Dropped, when set, is told the age of each connection that broke without a close frame.
	Dropped func(agent uuid.UUID, age time.Duration)
}

// WebSocket serves /ws/agent. Create it with NewWebSocket; it is an http.Handler.
type WebSocket struct {
	Services
	opts   WebSocketOptions
	plane  *session.Plane
	gate   *Gate
	slots  *slots[*wsConn]
	feeds  *feeds
	epochs epochs
}

// Services are what both transports are wired to.
type Services struct {
	Directory   Directory
	Router      Router
	Commands    Commands
	BulkRetries BulkRetries
	Hub         *wake.Hub
	Clock       clock.Clock
	Log         zerolog.Logger
	Metrics     *Metrics
}

// NewWebSocket adds the agent plane to the session group.
func NewWebSocket(group *session.Group, gate *Gate, s Services, o WebSocketOptions) *WebSocket {
	w := &WebSocket{Services: s, opts: o, gate: gate, slots: newSlots[*wsConn](o.PerAgentCap)}
	w.slots.replace = (*wsConn).followedBy
	w.feeds = newFeeds(w)
	w.plane = group.NewPlane(session.Options{
		Kind:              "agent",
		Outgoing:          session.Binary,
		MaxMessage:        o.MaxFrame,
		MaxMessageSetting: frameSettings,
		QueueFrames:       queuedFrames,
		MaxSessions:       maxSockets,
		IdleTimeout:       o.IdleTimeout,
		PingInterval:      pingInterval,
		PongWait:          pongWait,
		Codes:             closeCodes,
	})
	s.Metrics.watchWebSocket(w)
	return w
}

// closeCodes follows agents B.4.
var closeCodes = map[session.Reason]session.CloseCode{
	session.Normal:           {Code: 1000},
	session.PeerClosed:       {Code: 1000},
	session.Replaced:         {Code: 4002, Text: "replaced by a newer connection of this worker"},
	session.Revoked:          {Code: 4003, Text: "agent revoked or project archived"},
	session.Protocol:         {Code: 4400, Text: "malformed frame"},
	session.Oversize:         {Code: 4400},
	session.Unauthenticated:  {Code: 4401, Text: "invalid agent token"},
	session.Inactive:         {Code: 4401, Text: "the agent's project is archived"},
	session.Denied:           {Code: 4403, Text: "source address is not allowed for this surface"},
	session.Signature:        {Code: 4403, Text: "frame verification failed"},
	session.Idle:             {Code: 4408, Text: "idle timeout"},
	session.HandshakeTimeout: {Code: 4408, Text: "no hello in time"},
	session.Incompatible:     {Code: 4426, Text: "protocol version not supported"},
	session.RateLimited:      {Code: 4429, Text: "agent connect rate limit exceeded"},
	session.Capacity:         {Code: 4429, Text: "too many workers of this agent (agent.ws_per_agent_cap)"},
	session.Evicted:          {Code: 1013, Text: "reconnect and send the unacknowledged events again"},
	session.Internal:         {Code: 1011, Text: "internal error"},
	session.Panic:            {Code: 1011, Text: "internal error"},
}

// ServeHTTP upgrades the request. Every refusal but a missing Upgrade is a close code after an accepted upgrade, in the
// order of agents B.2.
func (w *WebSocket) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	if !session.IsUpgrade(r) {
		rw.Header().Set("Upgrade", "websocket")
		rw.Header().Set("Connection", "Upgrade")
		transport.WriteError(rw, r, fault.New(fault.Incompatible,
			"this path speaks WebSocket only; where a proxy strips Upgrade headers, set Z4J_TRANSPORT=longpoll on the agent to use /api/v1/agent/").
			With("fallback", map[string]string{"transport": "longpoll", "events": EventsPath, "commands": CommandsPath}))
		return
	}
	c := callerOf(r)
	limited := w.gate.rate(c)
	err := w.plane.Accept(rw, r, transport.AddrKey(c.addr), func(ctx context.Context, s *session.Session) (session.Handler, error) {
		if limited != nil {
			return nil, session.Fail(session.RateLimited, limited)
		}
		return w.handshake(ctx, s, c)
	})
	if err != nil {
		transport.WriteError(rw, r, err)
	}
}

// handshake is agents B.2 from step 2 on.
func (w *WebSocket) handshake(ctx context.Context, s *session.Session, c caller) (session.Handler, error) {
	if err := w.gate.admitAddress(ctx, c); err != nil {
		return nil, closeFor(err)
	}
	id, err := w.gate.authenticate(ctx, c, true)
	if err != nil {
		return nil, closeFor(err)
	}
	s.SetPrincipal(id.Agent.ID.String())
	_, first, err := s.ReadFirst(w.opts.FirstFrame)
	if err != nil {
		return nil, err
	}
	hello, err := agentwire.ParseHello(first)
	if err != nil {
		return nil, session.Fail(session.Protocol, err)
	}
	if hello.ProtocolVersion != agentwire.ProtocolVersion {
		w.gate.refused(c, id, otherProtocol)
		return nil, session.Fail(session.Incompatible, nil)
	}
	if agent.IsSkewed(hello.AgentVersion, w.opts.Version) { // only advice (agents B.2 step 6)
		w.Log.Warn().Str(fieldAgent, id.Agent.ID.String()).Str("agent_version", hello.AgentVersion).
			Str("brain_version", w.opts.Version).Msg("agent of another version connects")
	}
	sessionID := uuid.New()
	conn := newWSConn(w, s, id, hello, sessionID)
	// The hello is stored with what the other connections offer, so that their engines are not missing for a moment.
	stored := domainHello(hello)
	others := slices.DeleteFunc(w.slots.newestFirst(id.Agent.ID), func(c *wsConn) bool { return c.peer.Worker == conn.peer.Worker })
	all := inventoryOf(slices.Insert(others, 0, conn))
	stored.Engines, stored.Schedulers, stored.Capabilities = all.Engines, all.Schedulers, all.Capabilities
	if conn.connectedAt, err = w.Directory.MarkOnline(ctx, conn.peer, stored); err != nil {
		return nil, closeFor(err)
	}
	conn.rowAt = conn.connectedAt
	ack := agentwire.AppendHelloAck(nil, frameTime(w.Clock), agentwire.HelloAck{BrainVersion: w.opts.Version, AgentID: id.Agent.ID,
		ProjectID: id.Project.ID, SessionID: sessionID, Heartbeat: w.opts.Heartbeat, MaxFrameBytes: w.opts.MaxFrame})
	if err := w.enter(ctx, conn, ack); err != nil {
		return nil, err
	}
	w.Log.Info().Str(fieldAgent, id.Agent.ID.String()).Str(fieldProject, id.Project.Slug).Str("worker", conn.peer.Worker).
		Str("peer", s.Peer()).Str("version", hello.AgentVersion).Str("framework", hello.Framework).Msg("agent connected")
	return conn, nil
}

// closeFor turns the error of a check into the reason the session ends for.
func closeFor(err error) error {
	switch fault.CodeOf(err) {
	case fault.IPDenied:
		return session.Fail(session.Denied, nil)
	case fault.Unauthenticated:
		return session.Fail(session.Unauthenticated, nil)
	case fault.ProjectInactive:
		return session.Fail(session.Inactive, nil)
	default:
		return session.Fail(session.Internal, err)
	}
}

// enter registers the connection, answers its hello and checks once more that it is welcome: from here on a revocation finds
// it. It is registered first, so that whoever has seen the hello_ack finds the session; no command overtakes the hello_ack,
// because a session gets none before it is proven.
func (w *WebSocket) enter(ctx context.Context, conn *wsConn, ack []byte) error {
	replaced, ok := w.slots.register(conn.peer.AgentID, conn.peer.Worker, conn)
	if !ok {
		_ = conn.session.Send(ack) // agents B.2: this refusal follows the hello_ack
		conn.refused(tooManyWorkers(w.opts.PerAgentCap))
		return w.abandon(conn, session.Fail(session.Capacity, nil))
	}
	w.feeds.enter(conn.peer)
	if replaced != nil {
		replaced.session.Close(session.Replaced)
	}
	w.syncInventory(conn.peer)
	if err := conn.session.Send(ack); err != nil {
		w.leave(conn, agent.EndConnectionLost)
		return err
	}
	if err := w.Directory.CheckAlive(ctx, conn.peer.AgentNo); err != nil {
		reason := session.Revoked
		if c := fault.CodeOf(err); c != fault.Unauthenticated && c != fault.ProjectInactive {
			reason = session.Internal
		}
		w.leave(conn, agent.EndConnectionLost)
		return session.Fail(reason, err)
	}
	go loop.Track(w.Clock, "agent's first frame", conn.awaitProof)()
	return nil
}

// abandon takes back what MarkOnline said of a connection that never was registered, and returns err.
func (w *WebSocket) abandon(conn *wsConn, err error) error {
	w.offline(conn, len(w.slots.newestFirst(conn.peer.AgentID)) == 0, agent.EndConnectionLost)
	return err
}

// leave ends a registered connection: slot, feed, worker row and agent state, in this order, so that a newer connection
// of the slot is never touched.
func (w *WebSocket) leave(conn *wsConn, why agent.EndReason) {
	mine, last := w.slots.unregister(conn.peer.AgentID, conn.peer.Worker, conn)
	w.feeds.leave(conn.peer)
	if mine {
		w.offline(conn, last, why)
	}
}

func (w *WebSocket) offline(conn *wsConn, last bool, why agent.EndReason) {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	if err := w.Directory.WorkerOffline(ctx, conn.peer, last, conn.rowAt, why); err != nil {
		w.Log.Warn().Err(err).Str(fieldAgent, conn.peer.AgentID.String()).Msg("worker disconnect not recorded")
	}
	if why != agent.EndServerRestart { // all connections are about to close, and their processes will be back
		w.syncInventory(conn.peer)
	}
}

// inventoryOf is what the connections offer together.
func inventoryOf(newestFirst []*wsConn) (all agent.Inventory) {
	for _, c := range slices.Backward(newestFirst) {
		all = all.With(c.adapters)
	}
	return all
}

func (w *WebSocket) syncInventory(p agent.Peer) {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	err := w.Directory.SyncInventory(ctx, p, func() (agent.Inventory, bool) {
		conns := w.slots.newestFirst(p.AgentID)
		return inventoryOf(conns), len(conns) > 0
	})
	if err != nil {
		w.Log.Warn().Err(err).Str(fieldAgent, p.AgentID.String()).Msg("agent inventory not recorded")
	}
}

// Sessions lists the live sessions of an agent, newest first.
func (w *WebSocket) Sessions(agentID uuid.UUID) []command.SessionInfo {
	conns := w.slots.newestFirst(agentID)
	out := make([]command.SessionInfo, len(conns))
	for i, c := range conns {
		out[i] = c.info()
	}
	return out
}

// Count returns the number of connected worker slots.
func (w *WebSocket) Count() int { return w.slots.count() }

func domainHello(h *agentwire.Hello) agent.Hello {
	out := agent.Hello{ProtocolVersion: h.ProtocolVersion, AgentVersion: h.AgentVersion, Framework: h.Framework,
		Engines: h.Engines, Schedulers: h.Schedulers, Capabilities: h.Capabilities, Host: h.Host,
		RuntimeFeatures: h.RuntimeFeatures, WorkerStartedAt: h.WorkerStartedAt,
		WorkerID: optional.Value(h.WorkerID), WorkerRole: optional.Value(h.WorkerRole)}
	if h.WorkerPID != nil {
		out.WorkerPID = new(int(*h.WorkerPID))
	}
	return out
}

// Close ends what goes on beside the sessions. Drain the session group first.
func (w *WebSocket) Close() { w.feeds.close() }
