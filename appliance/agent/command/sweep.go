package command

import (
	"context"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// Slices of the sweep and of retention: what one transaction ends or looks at.
const (
	sweepSlice = 200
	pruneScan  = 100
)

// SweepTimeouts ends every open command whose deadline has passed and returns how many (agents E.3). It works
// in slices of 200, one transaction each, and writes nothing when there is none. A deadline that lies further ahead than a
// command's whole timeout was set by a clock that was ahead: it is brought forward to that.
func (c *Commands) SweepTimeouts(ctx context.Context) (n int, err error) {
	anyAhead := func(tx store.Reader) (bool, error) { return anyDeadlineAfter(tx, tx.Now().Add(c.opts.Timeout)) }
	bound := func(tx *store.Tx) (int, error) { return 0, boundDeadlines(tx, tx.Now().Add(c.opts.Timeout)) }
	if _, err := sliced.IfDue(ctx, c.st, "bound command deadlines", anyAhead, bound); err != nil {
		return 0, err
	}
	return sliced.Each(ctx, c.st, "time out commands", sweepSlice, expiredCommands, c.expire)
}

func (c *Commands) expire(tx *store.Tx, no int64) error {
	cmd, err := ByNo(tx, no)
	if err != nil {
		return err
	}
	next, err := cmd.Expire(tx.Now())
	if err != nil {
		return err
	}
	if err := finishDeliveries(tx, no, tx.Now(), DeliveryTimeout, nil); err != nil {
		return err
	}
	detail := "never delivered"
	if cmd.awaitsEffect() {
		detail = "the worker did not confirm it"
	} else if cmd.Status == Dispatched {
		detail = "no result received"
	}
	return c.put(tx, cmd, next, EventTimedOut, &detail)
}

// NextDeadline returns when SweepTimeouts will next have something to do; the zero time when no command is open. A
// caller that sleeps until then watches SweepKey first: it is woken when an earlier deadline comes.
func (c *Commands) NextDeadline(ctx context.Context) (at time.Time, err error) {
	// Until the answer is known every new deadline wakes: none can fall between the read and the sleep.
	c.deadline.Store(0)
	at, err = store.Get(ctx, c.st, nextDeadline)
	if err != nil || at.IsZero() {
		return time.Time{}, err
	}
	// A deadline is over strictly after its time.
	at = at.Add(time.Microsecond)
	c.deadline.Store(at.UnixMicro())
	return at, nil
}

// deadlineSet wakes the sweep when a new deadline is earlier than what it sleeps until.
func (c *Commands) deadlineSet(at time.Time) {
	if until := c.deadline.Load(); until == 0 || at.UnixMicro() < until {
		c.hub.Wake(agent.SweepKey{})
	}
}

// PruneCommands removes terminal commands that ended before the cutoff, with their ledgers and timelines, and returns
// how many. It works in slices, one short transaction each, and stops between two of them when ctx ends.
func (c *Commands) PruneCommands(ctx context.Context, cutoff time.Time) (n int, err error) {
	return sliced.Walk(ctx, c.st, "prune commands", func(tx *store.Tx, after int64) (int, int64, error) {
		return pruneCommands(tx, after, cutoff, pruneScan)
	})
}
