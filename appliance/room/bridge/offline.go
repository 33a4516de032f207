package bridge

import (
	"context"
	"fmt"
	"time"

	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// No transaction records that an agent has gone offline, so what waits for agents is checked again and again. An order's status
// says it, and the mention of a Switch client gets a hint.

const refreshInterval = 15 * time.Second

// offlineAgents has a sentence for each, by number.
type offlineAgents map[int64]string

// readOffline reads the agents anew, since a cast does not follow their owners.
func (c *connection) readOffline(ctx context.Context, roomNo int64) (offlineAgents, error) {
	agents, err := c.o.Timeline.Offline(ctx, roomNo)
	if err != nil || len(agents) == 0 {
		return nil, err
	}
	offline := offlineAgents{}
	return offline, c.o.Store.View(ctx, func(tx store.Reader) error {
		for _, agent := range agents {
			now, err := identity.AgentByID(tx, agent.ID)
			if store.NoRowIsZero(err) != nil {
				return err
			}
			offline[agent.No] = agent.Name + " is offline right now."
			if now.Suspended {
				offline[agent.No] = agent.Name + " cannot connect, because its owner is disabled or is a guest. Ask an admin."
			}
		}
		return nil
	})
}

// refreshAll runs until ctx ends.
func (c *connection) refreshAll(ctx context.Context) {
	loop.Every(ctx, c.o.Clock, refreshInterval, refreshInterval, func() {
		for _, p := range c.bridge.Pairs {
			_ = c.refresh(ctx, p) // the next turn repeats it
		}
	})
}

// refresh takes the writer only if something is to be said.
func (c *connection) refresh(ctx context.Context, p Pair) error {
	offline, err := c.readOffline(ctx, p.Room.No)
	if err != nil {
		return err
	}
	var stale []room.Order
	var hints []offlineHint
	err = c.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if stale, err = staleStatuses(tx, p, offline, tx.Now()); err != nil {
			return err
		}
		hints, err = c.dueHints(tx, p, offline)
		return err
	})
	if err != nil || len(stale)+len(hints) == 0 {
		return err
	}
	return c.inPair(ctx, p.Channel.ID, func(tx *store.Tx, p Pair) error {
		hints, err := c.dueHints(tx, p, offline) // again, since an agent may have got its mention meanwhile
		for i := 0; i < len(hints) && err == nil; i++ {
			err = c.queueHint(tx, p, hints[i])
		}
		for i := 0; i < len(stale) && err == nil; i++ {
			err = c.OrderChanged(tx, stale[i])
		}
		return err
	})
}

// offlineHint is for a mention that waits. Its id is recorded among the messages, so that a restart repeats none.
type offlineHint struct {
	mention  message
	id, text string
}

// dueHints lets a sender's oldest waiting mention of an agent stand for their later ones in its thread.
func (c *connection) dueHints(tx store.Reader, p Pair, offline offlineAgents) (due []offlineHint, err error) {
	if len(offline) == 0 || p.archived {
		return nil, nil
	}
	waiting, err := c.o.Timeline.WaitingMentions(tx, p.Room.No)
	if err != nil {
		return nil, err
	}
	type conversation struct {
		agentNo, threadNo int64
		authorID          string
	}
	seen := map[conversation]bool{}
	for _, w := range waiting {
		m, err := selectOriginal(tx, p, w.ItemNo)
		if err != nil {
			return nil, err
		}
		key := conversation{w.AgentNo, m.threadNo, m.authorID}
		if offline[w.AgentNo] == "" || m.id == "" || seen[key] {
			continue
		}
		seen[key] = true
		hint := offlineHint{m, fmt.Sprintf("%s waits for %d", m.id, w.AgentNo), offline[w.AgentNo] + " Your message is queued."}
		given, err := selectMessage(tx, p, hint.id)
		if err != nil {
			return nil, err
		}
		if given.id == "" {
			due = append(due, hint)
		}
	}
	return due, nil
}

func (c *connection) queueHint(tx *store.Tx, p Pair, hint offlineHint) error {
	m := hint.mention
	if err := putMessage(tx, p, message{id: hint.id, rootID: m.rootID}); err != nil {
		return err
	}
	sender, err := selectAccount(tx, p.Room.No, m.authorID)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	return c.adviseAccount(tx, p, sender, m.id, m.rootID, hint.text)
}
