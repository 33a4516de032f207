package timeline

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

func selectTopic(tx store.Reader, roomNo int64, topic string) (root thread, err error) {
	err = tx.QueryRow(`SELECT i.item_no, i.id FROM room_topics t JOIN room_items i ON i.item_no = t.item_no
		WHERE t.room_no = ? AND t.topic = ?`, roomNo, topic).Scan(&root.no, &root.id)
	return root, err
}

func insertTopic(tx *store.Tx, root room.Item, topic string) error {
	_, err := tx.Exec(`INSERT INTO room_topics (item_no, room_no, topic) VALUES (?, ?, ?)`, root.No, root.RoomNo, topic)
	return err
}
