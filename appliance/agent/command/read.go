package command

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Get returns a command of the project; NotFound when there is none.
func (c *Commands) Get(ctx context.Context, projectNo int64, id uuid.UUID) (cmd Command, err error) {
	cmd, err = store.Get(ctx, c.st, func(tx store.Reader) (Command, error) { return ByID(tx, projectNo, id) })
	return cmd, fault.Named(err, "command")
}

// List reads a stretch of the project's commands, newest first.
func (c *Commands) List(ctx context.Context, projectNo int64, f Filter, page agent.Page) (cmds agent.Stretch[Command], err error) {
	if f.Status != "" && !f.Status.Valid() {
		return cmds, fault.Field("status", "must be pending, dispatched, completed, failed, timeout or cancelled")
	}
	return store.Get(ctx, c.st, func(tx store.Reader) (agent.Stretch[Command], error) {
		return listCommands(tx, projectNo, f, page)
	})
}

// Resolve returns the ids of the project's commands that start with the hex digits of prefix, at most 10; none for what
// is not a prefix (see IDRange).
func (c *Commands) Resolve(ctx context.Context, projectNo int64, prefix string) ([]uuid.UUID, error) {
	return agent.ResolvePrefix(ctx, c.st, projectNo, prefix, commandsWithPrefix)
}

// Deliveries returns the delivery ledger of a command, oldest first.
func (c *Commands) Deliveries(ctx context.Context, projectNo int64, id uuid.UUID) (ds []Delivery, err error) {
	err = c.withCommand(ctx, projectNo, id, func(tx store.Reader, cmd Command) error {
		ds, err = selectDeliveries(tx, cmd.No)
		return err
	})
	return ds, err
}

// maxTimeline bounds what one answer holds of a timeline; a command has a handful of rows.
const maxTimeline = 1000

// Timeline returns the newest changes of a command, oldest first, and whether there are older ones.
func (c *Commands) Timeline(ctx context.Context, projectNo int64, id uuid.UUID) (ts []Transition, more bool, err error) {
	err = c.withCommand(ctx, projectNo, id, func(tx store.Reader, cmd Command) error {
		ts, err = selectTransitions(tx, cmd.No, maxTimeline+1)
		return err
	})
	if len(ts) > maxTimeline {
		return ts[1:], true, err
	}
	return ts, false, err
}

func (c *Commands) withCommand(ctx context.Context, projectNo int64, id uuid.UUID, fn func(store.Reader, Command) error) error {
	return c.st.View(ctx, func(tx store.Reader) error {
		cmd, err := ByID(tx, projectNo, id)
		if err != nil {
			return fault.Named(err, "command")
		}
		return fn(tx, cmd)
	})
}

// StreamPage is a stretch of the log of transitions.
type StreamPage struct {
	Items []StreamItem
	Next  int64 // position to go on from
	More  bool  // Next is not the head yet: read again without waiting
	// Gap tells that the position lies below what retention removed, or beyond the head: rows between it and the first
	// item may be missing. The stream went on from Resumed: with the oldest kept row after the position, or at the head.
	Gap     bool
	Resumed int64
	Bounds  StreamBounds
}

// streamScan bounds how much of the log one call looks through, whatever the filter lets pass.
const streamScan = 4096

// Head returns the ends of the project's log of transitions. A stream that starts now starts after Head.
func (c *Commands) Head(ctx context.Context, projectNo int64) (b StreamBounds, err error) {
	return store.Get(ctx, c.st, func(tx store.Reader) (StreamBounds, error) { return streamBounds(tx, projectNo) })
}

// StreamSince returns the project's transitions after a position, oldest first, at most limit. Position 0 is the oldest
// kept row and never a gap. Watch ProjectCommands before the first call and wait for it when More is false.
func (c *Commands) StreamSince(ctx context.Context, projectNo, after int64, f StreamFilter, limit int) (StreamPage, error) {
	var page StreamPage
	err := c.st.View(ctx, func(tx store.Reader) error {
		b, err := streamBounds(tx, projectNo)
		if err != nil {
			return err
		}
		page = startStream(after, b)
		upTo := min(page.Next+streamScan, b.Head)
		page.Items, err = selectStream(tx, projectNo, page.Next, upTo, f, limit)
		if err != nil {
			return err
		}
		page.Next = upTo
		if n := len(page.Items); n == limit && n > 0 {
			page.Next = page.Items[n-1].Transition.No
		}
		page.More = page.Next < b.Head
		return nil
	})
	return page, err
}

// startStream decides where a stream from a position goes on.
func startStream(after int64, b StreamBounds) StreamPage {
	p := StreamPage{Bounds: b, Next: after}
	switch {
	case after > b.Head: // a position of a database that was since restored from a copy
		p.Gap, p.Next = true, b.Head
	case after != 0 && after < b.Pruned:
		p.Gap = true
	}
	if p.Next < b.First-1 { // nothing is kept below
		p.Next = b.First - 1
	}
	p.Resumed = p.Next
	return p
}

// Await returns a command once it has ended, or as it stands when wait has passed since its issue.
func (c *Commands) Await(ctx context.Context, projectNo int64, id uuid.UUID, wait time.Duration) (Command, error) {
	changed := c.hub.Watch(agent.ProjectCommands(projectNo))
	defer changed.Stop()
	timer := c.opts.Clock.NewTimer(wait)
	defer timer.Stop()
	for over := false; ; {
		cmd, err := c.Get(ctx, projectNo, id)
		if err != nil || cmd.Status.Terminal() || over {
			return cmd, err
		}
		timer.ResetAt(cmd.IssuedAt.Add(wait))
		select {
		case <-changed.C():
		case <-timer.C():
			over = true
		case <-ctx.Done():
			return cmd, fault.Wrap(fault.Canceled, context.Cause(ctx), "the request was cancelled before the agent responded")
		}
	}
}
