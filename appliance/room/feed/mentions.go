package feed

import (
	"context"

	"signalbox/appliance/room"
	"signalbox/store"
)

// Mention is a message addressed to an agent that none of its clients has handled.
type Mention struct {
	Sequence int64
	Room     room.Ref
	Dropped  bool // by retention; it also stands for earlier ones of its room that were dropped
}

// IsMention reports whether the event is a message addressed to the agent.
func (e *Event) IsMention() bool { return e.Kind == room.EventMessage && e.Flag }

// Unhandled lists the agent's unhandled mentions, oldest first, and its last number, from one snapshot.
func (f *Feed) Unhandled(ctx context.Context, agentNo int64) (list []Mention, head int64, err error) {
	err = f.store.View(ctx, func(tx store.Reader) error {
		w, err := f.window(tx, agentNo)
		if err != nil {
			return err
		}
		head = w.Top()
		list, err = selectUnhandled(tx, agentNo, w.dropped)
		return err
	})
	return list, head, err
}
