package timeline

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// PostCard posts a message of the server where the actor could post one. It has the form of a notification, and addresses nobody.
func (t *Timeline) PostCard(tx *store.Tx, by room.Actor, threadID string, n Notification) (room.Item, error) {
	s, err := t.enter(tx, Draft{Actor: by, RoomID: n.RoomID, ThreadID: threadID})
	if err != nil {
		return room.Item{}, err
	}
	return t.Append(tx, s.cast, NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: n.body(t.maxBody), ThreadNo: s.root.no,
		ThreadID: s.root.id}, feed.Audience{})
}

// NoticeAbout is Notice in the thread of a message. It does nothing if the room is archived or deleted.
func (t *Timeline) NoticeAbout(tx *store.Tx, messageID uuid.UUID, text string) error {
	it, err := selectItem(tx, messageID)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	cast, err := t.Cast(tx, it.RoomNo)
	if err != nil || cast.Room.ArchivedAt != nil {
		return err
	}
	root := rootOf(it)
	_, err = t.Append(tx, cast, NewItem{Kind: room.ItemMessage, Sender: room.Platform(), Body: text, Automatic: true, ThreadNo: root.no,
		ThreadID: root.id}, feed.Audience{})
	return err
}
