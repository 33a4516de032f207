package timeline

import (
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// Notice appends a message of the server to a room's log, in the caller's transaction. To agents it is an ordinary platform
// message that addresses nobody (rooms D.8), so clients need no new kind of event.
func (t *Timeline) Notice(tx *store.Tx, roomNo int64, text string) error {
	cast, err := t.Cast(tx, roomNo)
	if err != nil {
		return err
	}
	_, err = t.Append(tx, cast, NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: text, Automatic: true}, feed.Audience{})
	return err
}

// postInThread posts an automatic notice. An archived room takes none.
func (t *Timeline) postInThread(tx *store.Tx, roomNo int64, root thread, text string) error {
	cast, err := t.Cast(tx, roomNo)
	if err != nil || cast.Room.ArchivedAt != nil {
		return err
	}
	notice := NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: text, ThreadNo: root.no, ThreadID: root.id, Automatic: true}
	_, err = t.Append(tx, cast, notice, feed.Audience{})
	return err
}
