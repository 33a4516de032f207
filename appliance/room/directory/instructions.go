package directory

import (
	"context"
	"fmt"

	"signalbox/appliance/room"
	"signalbox/store"
)

// announceInstructions tells the room who changed instructions: agents follow them, whoever may address those agents. what
// names the instructions in the sentence.
func (d *Directory) announceInstructions(ctx context.Context, tx *store.Tx, by room.Actor, roomNo int64, what, before, after string) error {
	if before == after {
		return nil
	}
	author, verb := by.Name, "changed"
	if by.Kind == room.KindAgent {
		author = "Agent " + author
	}
	if key := room.OriginOf(ctx).KeyName; key != "" { // many keys act as the one operator person
		author += " (API key " + key + ")"
	}
	if after == "" {
		verb = "removed"
	}
	return d.p.Log.Notice(tx, roomNo, fmt.Sprintf("%s %s %s.", author, verb, what))
}

func instructionsOfRole(name string) string { return "the instructions of the role " + name }
