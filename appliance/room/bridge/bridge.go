// Package bridge pairs rooms with channels of chat services. A bridge is one account at a service; each of its pairs is one room
// and one channel.
//
// A message's transaction also queues it for the channel, or records which outside message it came from. That record, not the
// cursor, is what makes a repeated event harmless.
package bridge

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/revision"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Credentials are what an admin enters. Only the tokens are kept.
type Credentials struct {
	Token    secret.Text // Matrix's access token, or Slack's bot token
	AppToken secret.Text // Slack's app-level token
	User     string      // with Password, instead of Token
	Password secret.Text
}

// Adapter is one kind of chat service.
type Adapter struct {
	Title string // such as "Matrix"
	Open  func(url string, c Credentials) (chat.Service, error)
	// Login exchanges a password for a token. It may be nil.
	Login func(ctx context.Context, url, user, password string) (token string, err error)
}

// Status is a bridge's state in one word.
type Status string

// The statuses.
const (
	Connected  Status = "connected"
	Connecting Status = "connecting"
	Failing    Status = "failing" // the bridge or one of its pairs has an Error
	Idle       Status = "idle"    // no room is paired
	Disabled   Status = "disabled"
	Stopped    Status = "stopped" // this server is replaced or rehearsing
)

// Bridge is one account at a chat service.
type Bridge struct {
	ID              uuid.UUID
	Name, Kind, URL string
	Account         chat.User
	Enabled         bool
	Status          Status
	Error           string // why it cannot receive
	FailingSince    time.Time
	CreatedAt       time.Time
	Pairs           []Pair
	Agents          []Agent // those that guests may address

	no, revision int64
	sealed       []byte
	behind       bool // its channels may have news that it has not read
}

// Agent names a room agent.
type Agent struct {
	ID   uuid.UUID
	Name string
}

// Pair is one room and one channel.
type Pair struct {
	Room         room.Ref
	Channel      chat.Channel // name and members as of pairing
	Error        string
	Broken       bool // nothing is retried until the room is paired again
	FailingSince time.Time
	Waiting      int // entries of the outbox
	Rejected     int
	Warning      string // only in the result of pairing
	CreatedAt    time.Time

	no, bridgeNo int64
	replaying    bool // what arrives is history
	archived     bool
}

// Options are all required.
type Options struct {
	Store    store.Lane
	Sealer   *secret.Sealer
	Audit    *audit.Log
	Hub      *wake.Hub
	Clock    clock.Clock // of pauses between attempts
	Rooms    *directory.Directory
	Timeline *timeline.Timeline
	Editor   *revision.Editor
	Media    *media.Media
	Adapters map[string]Adapter // by kind

	ConsoleURL string
	// Notifications names the notification channels that post in a room.
	Notifications func(tx store.Reader, roomID uuid.UUID) ([]string, error)
	// Count is called for each message or change that was "received", "sent" or "rejected", and for each "gap".
	Count   func(kind, outcome string)
	Trouble func(error)
}

// Service manages and runs bridges. Safe for concurrent use.
type Service struct {
	o Options

	mu        sync.Mutex
	running   bool
	connected map[int64]int64    // the revision with which each bridge has caught up
	checkers  map[int64]*checker // by bridge
}

// New returns the service. It contacts nobody.
func New(o Options) *Service {
	return &Service{o: o, connected: map[int64]int64{}, checkers: map[int64]*checker{}}
}

// outboxKey is woken when a pair has a new entry.
type outboxKey struct{ pairNo int64 }

func (s *Service) wake(tx *store.Tx, key any) { tx.Hint(func() { s.o.Hub.Wake(key) }) }

// tokens is the sealed form of Credentials.
type tokens struct {
	Token    string `json:"token"`
	AppToken string `json:"app_token"`
}

func (s *Service) seal(b *Bridge, c Credentials) {
	plain, _ := json.Marshal(tokens{c.Token.Reveal(), c.AppToken.Reveal()}) // strings always encode
	b.sealed = s.o.Sealer.Seal(plain, b.ID[:])
}

func (s *Service) unseal(b Bridge) (c Credentials, current bool, err error) {
	var t tokens
	plain, current, err := s.o.Sealer.Open(b.sealed, b.ID[:])
	if err != nil || json.Unmarshal(plain, &t) != nil {
		return c, false, fault.New(fault.Conflict, "the bridge's tokens were encrypted with another master secret; enter them again")
	}
	return Credentials{Token: secret.NewText(t.Token), AppToken: secret.NewText(t.AppToken)}, current, nil
}

func (s *Service) open(b Bridge) (chat.Service, error) {
	adapter, err := s.adapter(b.Kind)
	if err != nil {
		return nil, err
	}
	c, _, err := s.unseal(b)
	if err != nil {
		return nil, err
	}
	return adapter.Open(b.URL, c)
}
