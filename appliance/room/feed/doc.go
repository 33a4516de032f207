// Package feed holds what waits for each agent: its own numbering over all its rooms, the events it has not been rid of
// by retention, and the gaps it is told of (rooms E, N).
//
// The log is the database. An agent's events are stored in the transaction of the item they tell of, as runs: one row stands
// for consecutive items of a room. An open run grows with the room's log, so a post writes only for the agents to whom it
// is not more of the same: its sender, those it addresses, and those who last heard another room.
//
// What an agent may still read is decided at every read, from one snapshot: events beyond the cap or past their age count
// as dropped although they may still lie there, and removing them (in chunks when more is queued, and by Sweep) changes
// nothing that a reader sees.
//
// Agents with a reader have a short tail in memory beside it, which is filled after COMMIT, in commit order. A tail only
// spares reads: a reader that is behind it reads the database.
package feed

import (
	"context"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/ops/pruning"
	"signalbox/appliance/room"
	"signalbox/store"
)

// The limits of retention (rooms E.3).
const (
	DefaultRetained = 2000
	DefaultAge      = 15 * time.Minute
)

// DefaultCacheBytes is what encoded bodies may take beside the tails. A resume storm after a restart reads the same few
// items for every agent.
const DefaultCacheBytes = 16 << 20

// Options of a Feed; zero fields take the defaults above.
type Options struct {
	Retained   int           // events kept for one agent, at least 1
	Age        time.Duration // how long one is kept
	Pruning    *pruning.Gate // while it is paused, neither limit applies
	Start      time.Time     // when the server started: age runs from then at the earliest (rooms N.4); zero: now
	Clock      clock.Clock   // nil: the system's
	CacheBytes int64
	// Upkeep takes the transactions of Sweep and Recover; nil: those of the feed itself.
	Upkeep   store.Lane
	Observer Observer // nil: nobody
}

// Observer is told what was committed. It is called on the writer's goroutine and must be brief.
type Observer interface {
	// Queued tells of the events of one item, one for each receiver.
	Queued(kind room.EventKind, receivers int)
	// Dropped tells how many events of an agent retention took.
	Dropped(events int64)
}

// nobody observes nothing.
type nobody struct{}

// Queued does nothing.
func (nobody) Queued(room.EventKind, int) {}

// Dropped does nothing.
func (nobody) Dropped(int64) {}

// Feed queues events and serves readers. Safe for concurrent use.
type Feed struct {
	store, upkeep store.Lane
	clock         clock.Clock
	retained      int64
	age           time.Duration
	pruning       *pruning.Gate
	start         time.Time
	tails         tails
	ends          ends
	bodies        *cache
	due           dueTime
	observer      Observer
	expiring      func(tx *store.Tx, agentNo, through int64) error
	behind        atomic.Value // bridgeSet
	mustWait      func(ctx context.Context, agentNo int64, e *Event) (bool, error)
}

// New makes the feed of a database.
func New(st store.Lane, o Options) *Feed {
	if o.Retained <= 0 {
		o.Retained = DefaultRetained
	}
	if o.Age <= 0 {
		o.Age = DefaultAge
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Start.IsZero() {
		o.Start = o.Clock.Now()
	}
	if o.CacheBytes <= 0 {
		o.CacheBytes = DefaultCacheBytes
	}
	if o.Upkeep == nil {
		o.Upkeep = st
	}
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	f := &Feed{store: st, upkeep: o.Upkeep, clock: o.Clock, retained: int64(o.Retained), age: o.Age, start: o.Start,
		bodies: newCache(o.CacheBytes), observer: o.Observer, pruning: o.Pruning}
	f.tails.init(min(maxTail, o.Retained))
	return f
}

// Head is the last number issued to the agent, 0 for none. NotFound: there is no such agent.
func (f *Feed) Head(ctx context.Context, agentNo int64) (head int64, err error) {
	err = f.store.View(ctx, func(tx store.Reader) error {
		st, err := selectState(tx, agentNo)
		head = st.Top()
		return err
	})
	return head, err
}

// CountMissed counts the unaddressed messages of the room among the agent's numbers above base and up to through (rooms D.10).
// floor tells that retention has dropped some of that room above base, so that there were more.
func (f *Feed) CountMissed(ctx context.Context, agentNo, roomNo, base, through int64) (n int64, floor bool, err error) {
	err = f.store.View(ctx, func(tx store.Reader) error {
		dropped, err := droppedThrough(tx, agentNo, roomNo)
		if err != nil {
			return err
		}
		floor = dropped > base
		n, err = selectMissed(tx, agentNo, roomNo, base, through)
		return err
	})
	return n, floor, err
}

// LastUnaddressed is the agent's number for the room's last unaddressed message before an item; 0 if none is kept.
func (f *Feed) LastUnaddressed(ctx context.Context, agentNo, roomNo, beforeItemNo int64) (sequence int64, err error) {
	return store.Get(ctx, f.store, func(tx store.Reader) (int64, error) { return selectLastUnaddressed(tx, agentNo, roomNo, beforeItemNo) })
}

// Queued is the event of one item as it waits for an agent.
type Queued struct {
	Sequence  int64
	Kind      room.EventKind
	Flag      bool // addressed of a message, listening of a join
	At        time.Time
	Unhandled bool // a mention that no client of the agent has handled
}

// Find looks for the agent's event of an item; false when none is kept.
func (f *Feed) Find(ctx context.Context, agentNo, itemNo int64) (q Queued, found bool, err error) {
	err = f.store.View(ctx, func(tx store.Reader) error {
		w, err := f.window(tx, agentNo)
		if err != nil {
			return err
		}
		q, found, err = findEvent(tx, agentNo, itemNo, w.cutoff)
		return err
	})
	return q, found, err
}

// DroppedThrough is the highest number of the room that retention dropped for the agent, 0 for none.
func (f *Feed) DroppedThrough(ctx context.Context, agentNo, roomNo int64) (sequence int64, err error) {
	err = f.store.View(ctx, func(tx store.Reader) error {
		w, err := f.window(tx, agentNo)
		if err != nil {
			return err
		}
		if sequence, err = droppedThrough(tx, agentNo, roomNo); err != nil || w.cutoff == 0 {
			return err
		}
		behind, err := lastOfRoom(tx, agentNo, roomNo, w.cutoff)
		sequence = max(sequence, behind)
		return err
	})
	return sequence, err
}
