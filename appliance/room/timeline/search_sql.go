package timeline

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// sqlSearchable holds for the items of a room (0: any) that a user may read. The plus keeps SQLite on the item numbers.
const sqlSearchable = `+room_no IN (SELECT r.room_no FROM rooms r WHERE r.deleted_at IS NULL AND ` + room.MessagesReadableSQL + `
	AND ? IN (0, r.room_no))`

// selectSearchStart is the item number below which a search begins.
func selectSearchStart(tx store.Reader, by room.Actor, q SearchQuery) (no int64, err error) {
	if q.Before == uuid.Nil {
		err = tx.QueryRow(`SELECT coalesce(max(item_no), 0) + 1 FROM room_items`).Scan(&no)
	} else {
		err = tx.QueryRow(`SELECT item_no FROM room_items WHERE `+sqlSearchable+` AND id = ?`,
			by.PublicOnly, by.Admin, by.No, q.RoomNo, q.Before).Scan(&no)
	}
	return no, err
}

// eachSearchable gives the texts and file names of a range of item numbers, newest first.
func eachSearchable(tx store.Reader, by room.Actor, roomNo, from, to int64, fn func(itemNo int64, text string) error) error {
	var no int64
	var sender room.ActorKind
	var text string
	return store.Each(tx, func(row *store.Row) error {
		if err := row.Scan(&no, &sender, &text); err != nil {
			return err
		}
		return fn(no, room.ShownBody(sender, text))
	}, `SELECT item_no, sender_kind, iif(attachments IS NULL, body,
			concat(body, ' ', (SELECT group_concat(value ->> 'filename', ' ') FROM json_each(attachments))))
		FROM room_items WHERE `+sqlSearchable+` AND item_no BETWEEN ? AND ? AND kind <> 'room_join' AND deleted_at IS NULL
		ORDER BY item_no DESC`, by.PublicOnly, by.Admin, by.No, roomNo, from, to)
}

func selectHit(tx store.Reader, itemNo int64) (h Hit, err error) {
	var thread uuid.NullUUID
	err = tx.QueryRow(`SELECT i.id, t.id, r.room_no, r.id, r.name, i.position, i.sender_name, i.created_at`+fromItems+
		`JOIN rooms r ON r.room_no = i.room_no WHERE i.item_no = ?`, itemNo).
		Scan(&h.ID, &thread, &h.Room.No, &h.Room.ID, &h.Room.Name, &h.Position, &h.SenderName, &h.At)
	h.ThreadID = thread.UUID
	return h, err
}
