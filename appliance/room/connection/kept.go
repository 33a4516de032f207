package connection

import (
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// Kept is what outlives the process of one agent's connections. It is stored as JSON and read by the next release too.
type Kept struct {
	Epoch       string     `json:"epoch"` // of the database; a restore changes it
	Connections []keptConn `json:"connections"`
	Lease       *keptLease `json:"lease,omitempty"`
	// By room, and written at a stop alone: after a crash, old ones would be worse than none.
	Baselines map[int64]baseline     `json:"baselines,omitempty"`
	Runtime   map[int64]runtimeState `json:"runtime,omitempty"`

	handled []int64 // mentions; written to the feed in the same transaction
}

// KeptRow is a Kept with its agent as that is now.
type KeptRow struct {
	Kept
	AgentNo   int64
	AgentID   uuid.UUID
	AgentName string
	Suspended bool
}

type keptConn struct {
	ID         string           `json:"id"`
	Generation int64            `json:"generation"`
	Known      int64            `json:"known_generation"`
	Transport  Transport        `json:"transport"`
	Scope      Scope            `json:"scope"`
	Filter     Filter           `json:"filter"`
	Spawn      bool             `json:"spawn_capable"`
	Declared   Declaration      `json:"declared"`
	Protocol   int              `json:"protocol"`
	Cursor     int64            `json:"cursor"`
	Processed  int64            `json:"processed"`
	OpenedAt   time.Time        `json:"opened_at"`
	AttachedAt time.Time        `json:"attached_at"`
	BeatAt     time.Time        `json:"beat_at,omitzero"` // as of the write; a beat alone causes none
	Claims     []int64          `json:"claims,omitempty"`
	Placed     map[int64]string `json:"placed,omitempty"` // session by room
	Pending    []Released       `json:"released,omitempty"`
	Memo       string           `json:"memo,omitempty"`

	atHead bool // the stream has yet to learn where the head is
}

type keptLease struct {
	RoomNo       int64  `json:"room_no"`
	Role         string `json:"role"`
	ConnectionID string `json:"connection_id"`
	Loose        bool   `json:"loose,omitempty"` // its connection was closed; it lives by renewals
}

// snapshot fills in all but the lease.
func (a *agent) snapshot(k *Kept) {
	a.mu.Lock()
	defer a.unlock()
	k.handled = slices.Sorted(maps.Keys(a.handled))
	now := a.reg.now()
	for _, c := range a.conns {
		s := c.stream
		if !c.live(now) {
			continue
		}
		k.Connections = append(k.Connections, keptConn{ID: c.id, Generation: s.generation, Known: c.known,
			Transport: s.transport, Scope: s.scope, Filter: s.filter, Spawn: s.spawn, Declared: s.declared, Protocol: s.protocol,
			atHead: s.atHead.Load(), Cursor: c.sureCursor(), Processed: c.processed, OpenedAt: c.openedAt, AttachedAt: s.attachedAt,
			Claims: slices.Sorted(maps.Keys(c.claimed)), Placed: maps.Clone(c.placed), Pending: slices.Clone(c.pending), Memo: c.memo,
			BeatAt: c.beatAt})
	}
	if a.reg.stopped.Load() != nil {
		k.Baselines, k.Runtime = maps.Clone(a.baselines), maps.Clone(a.runtime)
	}
}

// sureCursor is how far the client is known to have got. The read cursor is ahead of that by what is still on its way, which
// a restart loses.
func (c *conn) sureCursor() int64 {
	s := c.stream
	return min(s.cursor.Load(), max(s.arrived.Load(), c.processed))
}

// Arrived says that the client has got everything up to the read cursor.
func (s *Stream) Arrived() { s.arrived.Store(s.cursor.Load()) }

// Keep has the connection written soon, with its cursor and with a memo of its transport, which Info returns after a restart.
func (s *Stream) Keep(memo string) {
	a := s.conn.agent
	a.mu.Lock()
	defer a.unlock()
	s.conn.memo = memo
	s.conn.touch()
}

// write stores the row, or removes it when nothing is left to come back to.
func (k *Kept) write(tx *store.Tx, agentNo int64) (err error) {
	if err := feed.MarkHandled(tx, agentNo, k.handled); err != nil {
		return err
	}
	if len(k.Connections) == 0 && (k.Lease == nil || !k.Lease.Loose) {
		return forgetConnections(tx, agentNo)
	}
	for i := range k.Connections {
		if c := &k.Connections[i]; c.atHead {
			if c.Cursor, err = feed.SelectHead(tx, agentNo); err != nil {
				return err
			}
		}
	}
	return keepConnections(tx, agentNo, *k)
}
