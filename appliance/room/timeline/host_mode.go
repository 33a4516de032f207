package timeline

import (
	"context"
	"sync"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// An agent without a runner takes orders from when an MCP host waits for it, until a Switch client asks for its events. That knows
// no orders, so it wins while both are there. A runner's mode lasts until another kind of client asks with a newer key.

// clientCounts has the open streams and long polls of Switch clients, by agent.
type clientCounts struct {
	mu   sync.Mutex
	open map[int64]int

	// ruledOut has the agents that a transaction has found without a client. It may not have committed yet.
	ruledOut sync.Map
}

func (c *clientCounts) add(agentNo int64, n int) (open int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open[agentNo] += n
	if open = c.open[agentNo]; open == 0 {
		delete(c.open, agentNo)
	}
	return open
}

// isAbsent reports whether no client reads the agent's events, nor will before the running transaction has ended.
func (c *clientCounts) isAbsent(agentNo int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[agentNo] > 0 {
		return false
	}
	c.ruledOut.Store(agentNo, true)
	return true
}

// ServeClient records that a Switch client reads the agent's events, until done is called. Call that after an error too.
func (t *Timeline) ServeClient(ctx context.Context, agentNo int64) (done func(), err error) {
	t.clients.add(agentNo, 1)
	if _, mustWait := t.clients.ruledOut.Load(agentNo); mustWait {
		// Transactions run in order, so an empty one waits for that one. It has done so even if it fails.
		_ = t.store.Update(context.WithoutCancel(ctx), "room_client_waits", func(*store.Tx) error { return nil })
		t.clients.ruledOut.Delete(agentNo)
	}
	_, err = t.chooseMode(ctx, agentNo)
	return sync.OnceFunc(func() { t.clients.add(agentNo, -1) }), err
}

// EnrolHost records that an MCP host waits for the agent's mentions, and returns how the agent takes them now.
func (t *Timeline) EnrolHost(ctx context.Context, agentNo int64) (room.OrderMode, error) {
	return t.chooseMode(ctx, agentNo)
}

func (t *Timeline) chooseMode(ctx context.Context, agentNo int64) (room.OrderMode, error) {
	var old, next room.OrderMode
	read := func(tx store.Reader) error {
		stored, err := selectSetup(tx, agentNo)
		switch old = stored.mode; {
		case old.HasRunner() && !stored.hasNewKey:
			next = old
		case t.clients.add(agentNo, 0) > 0:
			next = room.ModeClient
		default:
			next = room.ModeMCP
		}
		return err
	}
	if err := t.store.View(ctx, read); err != nil || next == old {
		return old, err
	}
	err := t.store.Update(ctx, "room_agent_mode", func(tx *store.Tx) error {
		if err := read(tx); err != nil || next == old {
			return err
		}
		if err := t.endForChange(tx, agentNo, old); err != nil {
			return err
		}
		return t.enrol(tx, room.Actor{No: agentNo}, setup{mode: next})
	})
	return next, err
}

// endForChange ends the orders that the next client cannot take over: all of a runner, and those of an MCP host that are no mention
// by the protocol.
func (t *Timeline) endForChange(tx *store.Tx, agentNo int64, old room.OrderMode) error {
	orders, err := selectOpenOf(tx, agentNo)
	for i := 0; i < len(orders) && err == nil; i++ {
		switch o := &orders[i]; {
		case old.HasRunner() && o.State == room.OrderRunning:
			o.MayContinue = true
			err = t.abort(tx, o, room.OrderReason(room.RunInterrupted))
		case old.HasRunner():
			err = t.end(tx, o, room.OrderCancelled, room.ReasonClientChanged)
		case old == room.ModeMCP && o.State == room.OrderQueued:
			err = t.endUnlessMention(tx, o)
		}
	}
	return err
}

func (t *Timeline) endUnlessMention(tx *store.Tx, o *order) error {
	cast, err := t.Cast(tx, o.RoomNo)
	if err != nil {
		return err
	}
	it, err := item.ByID(tx, o.MessageID)
	if err != nil {
		return err
	}
	m, role := cast.Member(o.AgentNo), t.presence.RoleHolders(o.RoomNo)[o.AgentNo]
	if m != nil && !o.isLater() && room.Addressed(cast.Room.Channel, room.ReadMentions(it.Body), m, role) {
		return nil
	}
	return t.end(tx, o, room.OrderCancelled, room.ReasonClientChanged)
}
