package timeline

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// sqlNoCardNotice is the opposite of IsCardNotice for the item i.
const sqlNoCardNotice = `NOT (i.automatic AND coalesce(i.request_id, '') GLOB '` + cardNoticePrefix + `*')`

// MessagesReadable reports whether a user may read the messages of a room.
func MessagesReadable(tx store.Reader, by room.Actor, roomID uuid.UUID) (readable bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM rooms r WHERE r.id = ? AND r.deleted_at IS NULL AND `+room.MessagesReadableSQL+`)`,
		roomID, by.PublicOnly, by.Admin, by.No).Scan(&readable)
	return readable, err
}

func selectTopic(tx store.Reader, roomNo int64, topic string) (root thread, err error) {
	err = tx.QueryRow(`SELECT i.item_no, i.id FROM room_topics t JOIN room_items i ON i.item_no = t.item_no
		WHERE t.room_no = ? AND t.topic = ?`, roomNo, topic).Scan(&root.no, &root.id)
	return root, err
}

func insertTopic(tx *store.Tx, root room.Item, topic string) error {
	_, err := tx.Exec(`INSERT INTO room_topics (item_no, room_no, topic) VALUES (?, ?, ?)`, root.No, root.RoomNo, topic)
	return err
}
