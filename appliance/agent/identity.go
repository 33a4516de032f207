package agent

import (
	"time"

	"github.com/google/uuid"
)

// State is an agent's liveness as the dashboard shows it.
type State string

// The states of an agent. Unknown is the minted state: it has never been heard of.
const (
	Online  State = "online"
	Offline State = "offline"
	Unknown State = "unknown"
)

// Agent is one minted agent (agents A.1). Its token exists only as a hash.
type Agent struct {
	No                int64
	ID                uuid.UUID
	ProjectNo         int64
	ProjectID         uuid.UUID
	Name              string
	ProtocolVersion   string // "0" until the first hello
	FrameworkAdapter  string // "unknown" until the first hello
	EngineAdapters    []string
	SchedulerAdapters []string
	Capabilities      map[string][]string
	State             State
	Host              []byte // JSON object of the last hello
	AgentVersion      string // "" until reported
	RuntimeFeatures   []string
	LastSeenAt        *time.Time
	LastConnectAt     *time.Time
	RevokedAt         *time.Time
	CreatedAt         time.Time
}

// ReportedInventory reports whether the agent ever said which engines it has. An inventory that was not reported is
// unknown, never empty: a long-poll-only agent stays so (agents A.1, F.8).
func (a *Agent) ReportedInventory() bool { return a.LastConnectAt != nil || len(a.EngineAdapters) > 0 }

// Transport names how a session reaches us.
type Transport string

// The two transports of the agent plane.
const (
	WebSocket Transport = "ws"
	LongPoll  Transport = "longpoll"
)

// InProcess stands for a transport where the server carries out commands itself.
const InProcess Transport = "server"

// Peer is an authenticated session of an agent: what the services need to know of it.
type Peer struct {
	ProjectNo int64
	ProjectID uuid.UUID
	AgentNo   int64
	AgentID   uuid.UUID
	Transport Transport
	Session   string // WS: session id; LP: session nonce ("" for the legacy session). Shown in the ledger.
	Worker    string // worker slot; "" is the legacy slot. Always "" over long-poll.

	Host             string    // WS: the name that its hello gives for its machine, or else the agent's
	PID              int       // WS: 0 when its hello does not say
	ProcessStartedAt time.Time // WS: by the agent's clock; zero when its hello does not say
	SessionStartedAt time.Time // LP: by our clock
}

// Hello is the inventory of a WebSocket hello (agents B.3), already checked against its limits.
type Hello struct {
	ProtocolVersion string
	AgentVersion    string
	Framework       string
	Engines         []string
	Schedulers      []string
	Capabilities    map[string][]string
	Host            []byte // JSON object as it arrived
	WorkerID        string // "" is the legacy slot
	WorkerRole      string // "" when absent
	WorkerPID       *int
	WorkerStartedAt *time.Time
	RuntimeFeatures []string
}

// EndReason is why a worker slot, and the worker behind it, is not online.
type EndReason string

// The reasons. Their values are stored and appear in the API.
const (
	EndShutdown       EndReason = "shutdown"          // the agent closed its connection in order
	EndConnectionLost EndReason = "connection_lost"   // the connection ended in any other way
	EndNoHeartbeat    EndReason = "missed_heartbeats" // the socket is open, but nothing arrives
	EndRevoked        EndReason = "revoked"           // the agent was revoked or its project archived
	EndServerRestart  EndReason = "server_restart"    // the agent still has time to reconnect
	EndNotReconnected EndReason = "not_reconnected"   // that time is over
	EndNotListening   EndReason = "not_listening"     // its heartbeats came with Celery's events, which are or were just interrupted
	EndInGap          EndReason = "left_in_gap"       // it has not been heard since
	EndBusy           EndReason = "busy"              // it is silent and still connected to its broker, which may have given it a task
	EndUnresponsive   EndReason = "unresponsive"      // it is silent and still connected to its broker, and no solo pool explains that
)

// Text explains the reason to a user.
func (r EndReason) Text() string {
	return map[EndReason]string{
		EndShutdown:       "it was shut down",
		EndConnectionLost: "its connection was lost",
		EndNoHeartbeat:    "it stopped sending heartbeats",
		EndRevoked:        "its agent was revoked or its project archived",
		EndServerRestart:  "it has yet to reconnect after the server's restart",
		EndNotReconnected: "it did not reconnect after the server's restart",
		EndNotListening:   "it has yet to be heard after a gap in Celery's events",
		EndInGap:          "it has not been heard since a gap in Celery's events, and it is not known whether it died or was shut down",
		EndBusy:           "it is silent and still connected to its broker, as a solo pool is during a task",
		EndUnresponsive:   "it is silent and still connected to its broker: it is frozen, or a task blocks its gevent or eventlet pool",
	}[r]
}

// AgentWorker is one worker slot of an agent (agents B.5).
type AgentWorker struct {
	ID            uuid.UUID
	AgentID       uuid.UUID
	ProjectID     uuid.UUID
	WorkerID      *string // nil: the legacy slot
	Role          *string
	Framework     string
	PID           *int
	StartedAt     *time.Time
	State         State
	LastSeenAt    time.Time
	LastConnectAt time.Time
	CreatedAt     time.Time
	UpdatedAt     time.Time
	no            int64
}

// SlotKey is the position of a slot in a list. The zero value is the beginning.
type SlotKey struct {
	Online      bool
	ConnectedAt int64 // Unix microseconds
	No          int64
}

// Key is the slot's position.
func (w *AgentWorker) Key() SlotKey {
	return SlotKey{w.State == Online, w.LastConnectAt.UnixMicro(), w.no}
}
