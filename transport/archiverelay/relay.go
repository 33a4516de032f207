// Package archiverelay joins two archive daemons of which neither can reach the other (archive 6.6). Each opens a WebSocket
// to control, which passes binary messages from one to the other and stores none. Inside runs the TLS of package
// archivestream, whose keys control does not have.
package archiverelay

import (
	"context"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/transport"
	"signalbox/transport/session"
)

const (
	// Path is where daemons connect, Subprotocol what they must offer.
	Path        = "/daemon/v2/relay"
	Subprotocol = "archive-relay.v1"

	maxMessage = 64 << 10
	// queued is how many messages wait in each direction; the sender is not read meanwhile.
	queued = 4
	// maxSockets bounds all sockets, maxWaiting the targets of one route that have no source yet.
	maxSockets = 512
	maxWaiting = 32
	// pairWait is how long a target waits for a source.
	pairWait = 30 * time.Second
	// askAgain is how old the answer may be that lets a daemon's message pass.
	askAgain = 10 * time.Second
)

// Services are what the relay is wired to. All are required but Metrics.
type Services struct {
	// Authentic reports the token of daemons.
	Authentic func(token []byte) bool
	// Side returns the daemon's side of a route that may be relayed. The daemon is told the error.
	Side    func(ctx context.Context, daemon, route uuid.UUID) (pb.ParticipantRole, error)
	Clock   clock.Clock
	Metrics prometheus.Registerer
}

// Relay is the endpoint. Create it with New.
type Relay struct {
	svc     Services
	plane   *session.Plane
	metrics metrics

	mu      sync.Mutex
	sources map[uuid.UUID]*end   // by route: the one that is ready
	targets map[uuid.UUID][]*end // by route: those that wait, oldest first
}

// New adds the relay's plane to the session group, which closes its sockets when the server drains.
func New(group *session.Group, s Services) *Relay {
	return &Relay{svc: s, metrics: newMetrics(s.Metrics), sources: map[uuid.UUID]*end{}, targets: map[uuid.UUID][]*end{},
		plane: group.NewPlane(session.Options{
			Kind:         "archive_relay",
			Subprotocol:  Subprotocol,
			MaxMessage:   maxMessage,
			MaxSessions:  maxSockets,
			PingInterval: 10 * time.Second,
			PongWait:     time.Minute,
			WriteTimeout: 2 * time.Minute, // a target does not read while its disk is busy
			CloseWait:    2 * time.Second,
			Brief:        true,
			Codes: map[session.Reason]session.CloseCode{
				session.Protocol:         {Code: 4400, Text: "only binary messages are relayed"},
				session.Revoked:          {Code: 4403, Text: "control does not relay this route any more"},
				session.HandshakeTimeout: {Code: 4408, Text: "the source has not come to the relay"},
				session.Replaced:         {Code: 4409, Text: "replaced by a newer socket of the source"},
				session.Capacity:         {Code: 4429, Text: "too many sockets wait for the source"},
				session.Draining:         {Code: 4503, Text: "control is shutting down"},
			},
		})}
}

// Routes registers the endpoint.
func (v *Relay) Routes(mux transport.Router) { mux.Handle("GET "+Path, v) }

// ServeHTTP refuses strangers before the upgrade, so that they hold no socket.
func (v *Relay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !session.IsUpgrade(r) {
		w.Header().Set("Upgrade", "websocket")
		w.Header().Set("Connection", "Upgrade")
		transport.WriteError(w, r, fault.New(fault.Incompatible, "this path speaks WebSocket only, subprotocol %s", Subprotocol))
		return
	}
	e, result, err := v.admit(r)
	if err == nil {
		if err = v.plane.Accept(w, r, transport.AddrKey(transport.ClientAddr(r.Context())), e.open); err != nil {
			result = "socket"
		}
	}
	v.metrics.calls.WithLabelValues(result).Inc()
	if err != nil {
		transport.WriteError(w, r, err)
	}
}

// admit checks token and route. result is the label of the metric.
func (v *Relay) admit(r *http.Request) (e *end, result string, err error) {
	encoded, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	token, err := base64.RawURLEncoding.DecodeString(encoded)
	defer clear(token)
	if err != nil || !v.svc.Authentic(token) {
		return nil, "token", fault.New(fault.Unauthenticated, "the token is not the one this server accepts")
	}
	e = &end{relay: v, paired: make(chan struct{}), in: make(chan []byte, queued)}
	if e.daemon, err = uuid.Parse(r.URL.Query().Get("daemon")); err != nil {
		return nil, "route", fault.Field("daemon", "must be a UUID")
	}
	if e.route, err = uuid.Parse(r.URL.Query().Get("route")); err != nil {
		return nil, "route", fault.Field("route", "must be a UUID")
	}
	e.allowed = v.svc.Clock.Now()
	if e.side, err = v.svc.Side(r.Context(), e.daemon, e.route); err != nil {
		return nil, "route", err
	}
	return e, "ok", nil
}

// enter pairs the end with one of the other side, or lets it wait; false when too many do.
func (v *Relay) enter(e *end) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	source, targets := v.sources[e.route], v.targets[e.route]
	switch isSource := e.side == pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE; {
	case isSource && len(targets) > 0:
		v.pair(e, targets[0])
	case isSource:
		if source != nil {
			source.session.Close(session.Replaced) // a source keeps one ready, so it has given this one up
		}
		v.sources[e.route] = e
	case source != nil:
		v.pair(e, source)
	case len(targets) >= maxWaiting:
		return false
	default:
		v.targets[e.route] = append(targets, e)
	}
	return true
}

func (v *Relay) pair(e, waiting *end) {
	v.forget(waiting)
	e.peer, waiting.peer = waiting, e
	close(e.paired)
	close(waiting.paired)
	v.metrics.ends.Add(2)
}

// forget ends an end's wait.
func (v *Relay) forget(e *end) {
	if v.sources[e.route] == e {
		delete(v.sources, e.route)
	}
	if v.targets[e.route] = slices.DeleteFunc(v.targets[e.route], func(t *end) bool { return t == e }); len(v.targets[e.route]) == 0 {
		delete(v.targets, e.route)
	}
}

// leave returns the peer of an end that is closed, nil when it had none.
func (v *Relay) leave(e *end) *end {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.forget(e)
	if e.peer != nil {
		v.metrics.ends.Dec()
	}
	return e.peer
}

type metrics struct {
	calls *prometheus.CounterVec
	ends  prometheus.Gauge
	bytes prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) metrics {
	m := metrics{
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "signalbox_archive_relay_calls_total",
			Help: "Calls of daemons at the relay by result: ok, or refused for the token, the route or the socket."}, []string{"result"}),
		ends: prometheus.NewGauge(prometheus.GaugeOpts{Name: "signalbox_archive_relay_paired_sockets",
			Help: "Sockets at the relay that are joined to another: two for each stream."}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{Name: "signalbox_archive_relay_bytes_total", Help: "Bytes passed from one daemon to another."}),
	}
	for _, result := range []string{"ok", "token", "route", "socket"} {
		m.calls.WithLabelValues(result)
	}
	if reg != nil {
		reg.MustRegister(m.calls, m.ends, m.bytes)
	}
	return m
}
