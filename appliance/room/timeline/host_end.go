package timeline

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// HostOutcome is what a wait shows about an order that an earlier one has returned.
type HostOutcome int

// The outcomes.
const (
	HostFinished    HostOutcome = iota + 1
	HostLost                    // it is returned again, if its event is still there
	HostUnconfirmed             // another host may have taken the place of the one that got it
)

// SettleOrders applies outcomes to a host's running orders.
func (t *Timeline) SettleOrders(ctx context.Context, h Host, outcomes map[uuid.UUID]HostOutcome) error {
	if len(outcomes) == 0 {
		return nil
	}
	return t.store.Update(ctx, "room_host_settle", func(tx *store.Tx) error {
		held, err := selectHeld(tx, h.AgentNo)
		for i := 0; i < len(held) && err == nil; i++ {
			if o := &held[i]; o.State == room.OrderRunning && outcomes[o.ID] != 0 {
				err = t.settle(tx, o, outcomes[o.ID])
			}
		}
		return err
	})
}

func (t *Timeline) settle(tx *store.Tx, o *order, outcome HostOutcome) error {
	switch {
	case o.Replied:
		return t.finish(tx, o, room.OrderDone, "")
	case outcome == HostFinished:
		return t.finish(tx, o, room.OrderDone, room.OrderReason(room.RunNoOutput))
	case outcome == HostLost:
		_, err := selectMentionAt(tx, o.AgentNo, o.RoomNo, o.ItemNo)
		if isRetained, err := store.Found(err); isRetained || err != nil {
			return err
		}
	}
	return t.abort(tx, o, room.ReasonUnconfirmed)
}

// HostState is what the server knows of a host.
type HostState int

// The states.
const (
	HostConnected HostState = iota
	HostSilent              // its connection has lapsed, but it may be at work and can come back
	HostGone                // its session has ended
)

// formerHost stands for a host that is gone, in the orders that it has left without confirming them. Its model may go on in a new
// session, so they still limit what the agent can hand on.
const formerHost = "gone"

// EndHost ends the orders of a host that has ended its session.
func (t *Timeline) EndHost(ctx context.Context, h Host) error {
	_, err := t.sweepAgent(ctx, h.AgentNo, func(other Host) HostState {
		if other == h {
			return HostGone
		}
		return hostUnknown
	})
	return err
}

// hostUnknown changes nothing.
const hostUnknown HostState = -1

// SweepHosts ends the orders that no MCP host will get or finish, and marks those whose host is silent. It returns how many it has
// changed. stateOf is also called in transactions.
func (t *Timeline) SweepHosts(ctx context.Context, stateOf func(Host) HostState) (changed int, err error) {
	agents, err := store.Get(ctx, t.store, selectHostedAgents)
	for i := 0; i < len(agents) && err == nil; i++ {
		var n int
		n, err = t.sweepAgent(ctx, agents[i], stateOf)
		changed += n
	}
	return changed, err
}

// sweepAgent writes only if there is something to change.
func (t *Timeline) sweepAgent(ctx context.Context, agentNo int64, stateOf func(Host) HostState) (int, error) {
	steps, err := store.Get(ctx, t.store, func(tx store.Reader) ([]sweepStep, error) { return t.planSweep(tx, agentNo, stateOf) })
	if err != nil || len(steps) == 0 {
		return 0, err
	}
	return len(steps), t.store.Update(ctx, "room_host_sweep", func(tx *store.Tx) error { return t.sweep(tx, agentNo, stateOf) })
}

type sweepStep func(*store.Tx) error

func (t *Timeline) sweep(tx *store.Tx, agentNo int64, stateOf func(Host) HostState) error {
	steps, err := t.planSweep(tx, agentNo, stateOf)
	for i := 0; i < len(steps) && err == nil; i++ {
		err = steps[i](tx)
	}
	return err
}

func (t *Timeline) planSweep(tx store.Reader, agentNo int64, stateOf func(Host) HostState) (steps []sweepStep, err error) {
	held, err := selectHeld(tx, agentNo)
	if err != nil {
		return nil, err
	}
	for _, o := range held {
		switch state := stateOf(Host{agentNo, o.host}); {
		case o.host == formerHost && o.State != room.OrderRunning || state == hostUnknown:
		case state == HostGone:
			steps = append(steps, func(tx *store.Tx) error { return t.leave(tx, &o) })
		case o.State == room.OrderRunning && o.Unreachable != (state == HostSilent):
			steps = append(steps, func(tx *store.Tx) error { return t.toggleContact(tx, &o) })
		}
	}
	queued, err := selectQueuedForHost(tx, agentNo)
	if err != nil || len(queued) == 0 {
		return steps, err
	}
	mentions, err := selectMentionsFor(tx, agentNo)
	for _, o := range queued {
		switch at := slices.IndexFunc(mentions, func(m queuedMention) bool { return m.itemNo == o.ItemNo }); {
		case at < 0:
			steps = append(steps, func(tx *store.Tx) error { return t.end(tx, &o, room.OrderFailed, room.ReasonExpired) })
		case mentions[at].delivered:
			steps = append(steps, func(tx *store.Tx) error { return t.finish(tx, &o, room.OrderDone, room.ReasonPassedOn) })
		}
	}
	return steps, err
}

// leave is for an order whose host is gone. A host also ends its session when it fails, so only a reply shows that it has worked.
func (t *Timeline) leave(tx *store.Tx, o *order) error {
	if o.State == room.OrderRunning {
		if err := t.settle(tx, o, HostUnconfirmed); err != nil {
			return err
		}
	}
	host := formerHost
	if o.State == room.OrderDone || o.State == room.OrderCancelled {
		host = ""
	}
	return storeHost(tx, o.ID, host, o.sequence)
}

// toggleContact notifies only a requester who has had no reply. Many hosts reply, and then wait for their own user.
func (t *Timeline) toggleContact(tx *store.Tx, o *order) error {
	o.Unreachable = !o.Unreachable
	if err := t.save(tx, o); err != nil || !o.Unreachable || o.Replied {
		return err
	}
	return t.postInThread(tx, o.RoomNo, o.thread(), o.Sentence()+" "+o.NextStep())
}

// endHeldByBridge ends the orders for which an agent's host has waited too long.
func (t *Timeline) endHeldByBridge(tx *store.Tx, agentNo int64) error {
	orders, err := selectHeldByBridge(tx, agentNo)
	for i := 0; i < len(orders) && err == nil; i++ {
		err = t.end(tx, &orders[i], room.OrderFailed, room.ReasonBridgeBehind)
	}
	return err
}
