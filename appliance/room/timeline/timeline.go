package timeline

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/roster"
	"signalbox/store"
)

// DefaultMaxBody is the default of Options.MaxBody.
const DefaultMaxBody = 256 << 10

// castMembers bounds the members of all casts in memory together.
const castMembers = 50_000

// Presence is what the live connections know. Only Delivered is called inside a transaction.
type Presence interface {
	// RoleHolders are the agents that live-hold a role in the room, with its name.
	RoleHolders(roomNo int64) map[int64]string
	// Status returns the status of an agent of the model in the room (rooms H.7).
	Status(agentNo int64, m room.ConnectionModel, roomNo int64) room.Status
	// ControlCapabilities are the commands that the agent's session in the room last said it obeys.
	ControlCapabilities(agentNo, roomNo int64) map[string]bool
	// Delivered reports whether a client has got a mention that the database may still list as unhandled. It reads only memory.
	Delivered(agentNo, sequence int64) bool
}

// Directory does what some typed commands ask for, with the rights of the person who typed them. Each method is one
// transaction of its own, and doing the same again changes nothing.
type Directory interface {
	// InviteAgent makes the agent with the name a member of the room.
	InviteAgent(ctx context.Context, by room.Actor, roomID uuid.UUID, agentName string) error
	// SetAlias gives a member of the room another name there; "" takes it away.
	SetAlias(ctx context.Context, by room.Actor, roomID, agentID uuid.UUID, alias string) (room.Member, error)
}

// Options of a Timeline; zero fields take the defaults.
type Options struct {
	MaxBody int // most bytes of a body
	// Appended is told of each item after its COMMIT, on the writer's goroutine, and must be brief. nil: nobody is told.
	Appended func(kind room.ItemKind, sender room.ActorKind)
	// Appending is called in the transaction of each new item. It may be nil.
	Appending func(*store.Tx, *room.Room, room.Item) error
	// Revising is called in the transaction of each edit and deletion. It may be nil.
	Revising func(*store.Tx, room.Item) error
	// OrderChanged is called in the transaction of each new order, and of each change of its status line. The order has no Place.
	// It may be nil.
	OrderChanged func(*store.Tx, room.Order) error
	// CaughtUp is asked outside transactions before a bridged run starts that has waited. It may take a moment. nil: there are no bridges.
	CaughtUp func(ctx context.Context, agentNo, roomNo int64) (bool, error)
}

// Timeline is the log of all rooms. Safe for concurrent use.
type Timeline struct {
	store     store.Lane
	feed      *feed.Feed
	presence  Presence
	hub       *wake.Hub
	directory Directory
	questions Questions
	o         Options
	casts     *roster.Cache
	leases    runLeases
	failures  runFailures
	holds     holds
	clients   clientCounts

	lastBeforeStart int64 // the number of the newest item when Start was called

}

// New makes the log of a database. The hub carries RoomKey wakes.
func New(st store.Lane, f *feed.Feed, p Presence, hub *wake.Hub, o Options) *Timeline {
	if o.MaxBody <= 0 {
		o.MaxBody = DefaultMaxBody
	}
	if o.Appended == nil {
		o.Appended = func(room.ItemKind, room.ActorKind) {}
	}
	if o.OrderChanged == nil {
		o.OrderChanged = func(*store.Tx, room.Order) error { return nil }
	}
	if o.CaughtUp == nil {
		o.CaughtUp = func(context.Context, int64, int64) (bool, error) { return true, nil }
	}
	t := &Timeline{store: st, feed: f, presence: p, hub: hub, o: o, casts: roster.NewCache(castMembers)}
	t.leases = runLeases{polled: map[int64]bool{}, held: map[int64][]uuid.UUID{}}
	t.failures.byRoom = map[int64]map[uuid.UUID]Failure{}
	t.holds = holds{added: make(chan struct{}, 1), deadlines: map[int64]time.Duration{}}
	t.clients.open = map[int64]int{}
	f.OnExpiry(t.announceExpired)
	f.OnHold(t.mustWait)
	return t
}

// UseDirectory gives the commands !invite-agent and !set-alias somebody who does them; without it they are answered as
// not available. It must be called before the first Post.
func (t *Timeline) UseDirectory(d Directory) { t.directory = d }

// RoomKey is the wake.Hub key of a room's log: woken after the COMMIT of every item.
type RoomKey struct{ RoomNo int64 }

// PersonKey is the wake.Hub key of the rooms a person is in: woken by whoever changed them.
type PersonKey struct{ PersonNo int64 }

// Spot is the end of a room's log.
type Spot struct {
	RoomNo       int64
	CastRevision int64
	Position     int64     // of the newest item, 0 for none
	At           time.Time // of the newest item

	turns, turnLimit int // see turns.go
}

// Cast returns who decides about receivers in a room. See roster.Cache.Get.
func (t *Timeline) Cast(tx store.Reader, roomNo int64) (*room.Cast, error) {
	return t.casts.Get(tx, roomNo)
}
