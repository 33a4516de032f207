package timeline

import (
	"slices"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// Relay is what a bridge adds to a draft from outside. Its functions run in the post's transaction, and may be nil.
type Relay struct {
	// Passive makes the text address nobody and be no command.
	Passive bool
	Delay   Delay
	// Answered says that a command has taken effect as the Stop of an earlier message, so it need not ask whom it means.
	Answered bool
	// Stored is called before Options.Appending.
	Stored func(*store.Tx, room.Item) error
	// Ignored is called if the text means an agent that it cannot address because it is passive or a guest's.
	Ignored func(*store.Tx) error
}

// restrict applies the relay to whom a text means, and reports whether an agent is left out without a refusal of its own.
func (r Relay) restrict(s *scene, a room.Addressing, verdicts map[int64]verdict) (_ room.Addressing, ignored bool) {
	if r.Passive {
		ignored = len(a.Addressed)+len(a.Refused)+len(verdicts) > 0
		clear(verdicts)
		return room.Addressing{}, ignored
	}
	return a, slices.ContainsFunc(a.Refused, func(no int64) bool { return s.cast.Member(no).Agent.Ignores(s.actor) })
}

// ignores reports whether the text cannot address the agent, and the room gets no notice of that.
func (r Relay) ignores(s *scene, m *room.Member) bool { return r.Passive || m.Agent.Ignores(s.actor) }

// MaxBody is the size limit of a message, in bytes.
func (t *Timeline) MaxBody() int { return t.o.MaxBody }

// update stores a new version of an item.
func (t *Timeline) update(tx *store.Tx, it room.Item) error {
	if err := item.Update(tx, it); err != nil || t.o.Revising == nil {
		return err
	}
	return t.o.Revising(tx, it)
}

// RelayDeletion passes a deleted item to its room's bridge once more.
func (t *Timeline) RelayDeletion(tx *store.Tx, it room.Item) error {
	if t.o.Revising == nil {
		return nil
	}
	return t.o.Revising(tx, it)
}
