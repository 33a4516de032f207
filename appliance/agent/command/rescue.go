package command

import (
	"context"
	"fmt"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// rescueReason is what the ledger says of a hand-over that the end of the process cut off.
const rescueReason = "the server ended before the agent acknowledged"

// Rescue gives back, at start, the commands that are safe to repeat, that the last run had handed to WebSocket sessions and that no
// agent acknowledged: those sessions are gone, and a connection only takes what is pending. It returns how many. Fires that
// were still pending get a new deadline too, or the time down would be taken from their agent's time to come back. Every
// other command stays with its deadline, for it may have run.
func (c *Commands) Rescue(ctx context.Context) (n int, err error) {
	return sliced.Update(ctx, c.st, "rescue commands", sweepSlice, func(tx *store.Tx) (int, error) {
		nos, err := strandedCommands(tx, tx.Now(), sweepSlice)
		if err != nil {
			return 0, err
		}
		for _, no := range nos {
			if err := c.rescue(tx, no); err != nil {
				return 0, fmt.Errorf("rescue command %d: %w", no, err)
			}
		}
		if len(nos) == sweepSlice {
			return len(nos), nil
		}
		return len(nos), renewFires(tx, tx.Now().Add(c.opts.Timeout))
	})
}

// WakePending wakes the sessions of every agent that has a pending command, and returns how many agents that were. It is
// the slow look for a wake-up that got lost: delivery itself is woken by the commit.
func (c *Commands) WakePending(ctx context.Context) (n int, err error) {
	agents, err := store.Get(ctx, c.st, func(tx store.Reader) ([]int64, error) { return agentsWithPending(tx, c.woken.Load(), maxWoken) })
	next := int64(0) // from the beginning again
	if len(agents) == maxWoken {
		next = agents[maxWoken-1]
	}
	c.woken.Store(next)
	for _, no := range agents {
		c.hub.Wake(agent.AgentKey(no))
	}
	return len(agents), err
}

// maxWoken bounds one look; the next one goes on behind it.
const maxWoken = 1000

func (c *Commands) rescue(tx *store.Tx, no int64) error {
	cmd, err := ByNo(tx, no)
	if err != nil {
		return err
	}
	next, err := cmd.Revert(tx.Now(), c.opts.Timeout)
	if err != nil {
		return err
	}
	return c.requeue(tx, cmd, next, DeliverySendFailed, rescueReason)
}
