package timeline

import (
	"context"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// A restore drops the mentions that wait for agents without a runner. That happens before anything can be posted, so their
// threads are noted first and notified later. The notes are stored, so that a crash in between loses no notice.

// NoteOpenMentions must be called on a restored database before the feed recovers. Calling it again adds no second notice.
func NoteOpenMentions(tx *store.Tx) error {
	mentions, err := selectAllMentions(tx)
	if err != nil {
		return err
	}
	for _, m := range mentions {
		if m.delivered || m.answered {
			continue
		}
		if err := insertRestoredMention(tx, m); err != nil {
			return err
		}
	}
	return nil
}

// Start must be called before the first Post. It posts a notice for each agent and thread that NoteOpenMentions noted.
func (t *Timeline) Start(ctx context.Context) error {
	var err error
	if t.lastBeforeStart, err = store.Get(ctx, t.store, item.LastNo); err != nil {
		return err
	}
	return t.store.Update(ctx, "room_restored_mentions", func(tx *store.Tx) error {
		mentions, err := selectRestoredMentions(tx)
		if err != nil {
			return err
		}
		for _, m := range mentions {
			if err := t.postInThread(tx, m.roomNo, m.thread, (&room.Order{AgentName: m.agentName, Reason: room.ReasonRestored}).Sentence()); err != nil {
				return err
			}
		}
		return deleteRestoredMentions(tx)
	})
}
