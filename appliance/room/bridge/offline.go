package bridge

import (
	"context"
	"fmt"
	"slices"

	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// An agent still counts as online for a while after it has died, and may also die before it takes an order. So the waiting orders are
// checked again and again, not only when they arrive.

// strandedOrder is a message that waits for agents which are offline, and whose sender has not been told so.
type strandedOrder struct {
	message
	agents []*room.Agent
}

// hintID is recorded among the messages, so that a restart repeats no hint.
func (o strandedOrder) hintID(agent *room.Agent) string {
	return fmt.Sprintf("%s waits for %s", o.id, agent.ID)
}

// reportOffline takes the writer only if a hint is due.
func (c *connection) reportOffline(ctx context.Context, p Pair) error {
	offline, err := c.o.Timeline.Offline(ctx, p.Room.No)
	if err != nil || len(offline) == 0 {
		return err
	}
	var due []strandedOrder
	err = c.o.Store.View(ctx, func(tx store.Reader) (err error) {
		due, err = c.strandedOrders(tx, p, offline)
		return err
	})
	if err != nil || len(due) == 0 {
		return err
	}
	return c.inPair(ctx, p.Channel.ID, func(tx *store.Tx, p Pair) error {
		due, err := c.strandedOrders(tx, p, offline) // again, since an agent may have taken its order meanwhile
		for i := 0; i < len(due) && err == nil; i++ {
			err = c.queueOfflineHint(tx, p, due[i])
		}
		return err
	})
}

// strandedOrders lets a sender's oldest waiting order to an agent stand for their later ones in its thread.
func (c *connection) strandedOrders(tx store.Reader, p Pair, offline []*room.Agent) (due []strandedOrder, err error) {
	waiting, err := c.o.Timeline.WaitingOrders(tx, p.Room.No)
	if err != nil || p.archived {
		return nil, err
	}
	type conversation struct {
		threadNo int64
		authorID string
	}
	for _, agent := range offline {
		seen := map[conversation]bool{}
		for _, w := range waiting {
			if w.AgentNo != agent.No {
				continue
			}
			m, err := selectOriginal(tx, p, w.ItemNo)
			if err != nil {
				return nil, err
			}
			if m.id == "" || seen[conversation{m.threadNo, m.authorID}] {
				continue
			}
			seen[conversation{m.threadNo, m.authorID}] = true
			hint, err := selectMessage(tx, p, strandedOrder{message: m}.hintID(agent))
			if err != nil {
				return nil, err
			}
			if hint.id == "" {
				due = addStranded(due, m, agent)
			}
		}
	}
	return due, nil
}

func addStranded(orders []strandedOrder, m message, agent *room.Agent) []strandedOrder {
	at := slices.IndexFunc(orders, func(o strandedOrder) bool { return o.id == m.id })
	if at < 0 {
		return append(orders, strandedOrder{m, []*room.Agent{agent}})
	}
	orders[at].agents = append(orders[at].agents, agent)
	return orders
}

func (c *connection) queueOfflineHint(tx *store.Tx, p Pair, order strandedOrder) error {
	for _, agent := range order.agents {
		if err := putMessage(tx, p, message{id: order.hintID(agent), rootID: order.rootID}); err != nil {
			return err
		}
	}
	text, err := describeOffline(tx, order.agents)
	if err != nil {
		return err
	}
	sender, err := selectAccount(tx, p.Room.No, order.authorID)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	due, err := markAdvised(tx, sender.no, order.id, text, sender.adviceLimit())
	if err != nil || !due {
		return err
	}
	return c.enqueue(tx, p, entry{action: actionAdvise, advice: text, rootID: order.rootID})
}

// describeOffline says why an agent is offline if waiting will not help. It reads that anew, since a cast does not follow owners.
func describeOffline(tx store.Reader, offline []*room.Agent) (string, error) {
	var names, suspended []string
	for _, agent := range offline {
		now, err := identity.AgentByID(tx, agent.ID)
		if store.NoRowIsZero(err) != nil {
			return "", err
		}
		names = append(names, agent.Name)
		if now.Suspended {
			suspended = append(suspended, agent.Name)
		}
	}
	text := "Offline right now: " + listAgents(names) + ". Your message is queued."
	if len(suspended) > 0 {
		text += " " + listAgents(suspended) + " cannot connect, because the owner is disabled or is a guest. Ask an admin."
	}
	return text, nil
}
