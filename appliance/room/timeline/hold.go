package timeline

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// A bridged mention that no client has got waits while its bridge is behind, because the channel may have a correction or a stop.
// An agent's events are delivered in order, so all later ones wait too. That is why the wait ends after maxHold.

const maxHold = 10 * time.Second

const heldTooLong = "the bridge had not caught up, and a correction or a stop may have been waiting in the channel. Mention it again to retry."

// holds has the agents whose clients wait for a bridge.
type holds struct {
	added chan struct{}

	mu        sync.Mutex
	deadlines map[int64]time.Duration // by the clock's Elapsed; 0 until RunHolds has seen the agent
}

func (h *holds) add(agentNo int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known := h.deadlines[agentNo]; known {
		return
	}
	h.deadlines[agentNo] = 0
	wake.Hint(h.added)
}

func (h *holds) remove(agentNo int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.deadlines, agentNo)
}

// schedule gives the new holds their deadline, and returns all deadlines.
func (h *holds) schedule(now time.Duration) map[int64]time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	for agentNo, deadline := range h.deadlines {
		if deadline == 0 {
			h.deadlines[agentNo] = now + maxHold
		}
	}
	return maps.Clone(h.deadlines)
}

// SetBridgeBehind must be called in each transaction that changes whether a bridge is behind, and for each bridge at the start.
// It spares readers a query while no bridge is behind.
func (t *Timeline) SetBridgeBehind(tx *store.Tx, bridgeID uuid.UUID, behind bool) {
	t.feed.SetBehind(tx, bridgeID, behind)
}

// mustWait is the feed's hook for the mentions in a room whose bridge is behind.
func (t *Timeline) mustWait(ctx context.Context, agentNo int64, e *feed.Event) (waits bool, err error) {
	if t.presence.Delivered(agentNo, e.Sequence) { // first, because memory forgets it once the database has it
		return false, nil
	}
	err = t.store.View(ctx, func(tx store.Reader) (err error) {
		waits, err = isMentionHeld(tx, agentNo, e.Sequence, e.ItemNo)
		return err
	})
	if waits {
		t.holds.add(agentNo)
	}
	return waits, err
}

// RunHolds withdraws the mentions for which a client has waited too long, until ctx ends.
func (t *Timeline) RunHolds(ctx context.Context, clk clock.Clock, trouble func(error)) {
	turn := func(ctx context.Context, _ bool) (next time.Time, err error) {
		now := clk.Elapsed()
		for agentNo, deadline := range t.holds.schedule(now) {
			if deadline <= now {
				if err := t.endHold(ctx, agentNo); err != nil {
					return time.Time{}, err
				}
			} else if at := loop.Date(clk, deadline); next.IsZero() || at.Before(next) {
				next = at
			}
		}
		return next, nil
	}
	loop.Loop{Clock: clk, Hint: t.holds.added, Turn: turn, Trouble: trouble, Pause: time.Second, MaxPause: maxHold}.Run(ctx)
}

// endHold covers all of the agent's rooms, so that their waits do not add up.
func (t *Timeline) endHold(ctx context.Context, agentNo int64) error {
	return t.store.Update(ctx, "room_hold_end", func(tx *store.Tx) error {
		// Before readers are woken, so that one who meets another mention begins a new hold.
		tx.AfterCommit(func() { t.holds.remove(agentNo) })
		if err := t.endHeldByBridge(tx, agentNo); err != nil {
			return err
		}
		mentions, err := selectMentionsBehind(tx, agentNo)
		if err != nil {
			return err
		}
		return t.withdrawUndelivered(tx, mentions, notDeliveredNotice(heldTooLong))
	})
}
