package feed

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

// Revised makes the waiting events of an item that was edited or deleted carry its new text. They keep their numbers and flags.
// Call it in the transaction that changed the item.
func (f *Feed) Revised(tx *store.Tx, it room.Item) error {
	agents, err := roomAgents(tx, it.RoomNo)
	if err != nil {
		return err
	}
	for _, agentNo := range agents {
		f.resetAfter(tx, agentNo)
	}
	// After the tails, so that a reader who sees the new generation finds the old text in neither.
	tx.Hint(func() { f.bodies.invalidate(it.No) })
	if !it.Deleted() {
		return nil
	}
	return retractEvents(tx, it)
}

// Stale reports whether an item was edited, deleted or withdrawn since Next was last called. Events not yet sent must then be read again.
func (r *Reader) Stale() bool { return r.generation != r.feed.bodies.generation.Load() }

// Withdraw makes a mention an event that does not address the agent. It keeps its number, so no client sees a hole.
func (f *Feed) Withdraw(tx *store.Tx, agentNo, sequence int64) error {
	itemNo, err := clearFlag(tx, agentNo, sequence)
	if err != nil {
		return err
	}
	f.resetAfter(tx, agentNo)
	tx.Hint(func() { f.bodies.invalidate(itemNo) }) // makes the readers stale
	return nil
}
