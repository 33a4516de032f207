package reading

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

const sqlReadableRooms = `SELECT r.room_no FROM rooms r WHERE r.deleted_at IS NULL AND ` + room.MessagesReadableSQL

// searchScope is the items that a search covers.
type searchScope struct {
	key   string // the column by which it goes back
	where string
	args  []any
}

// scopeOf follows the positions of one room, or for room 0 the item numbers of all that the user may read.
func scopeOf(by room.Actor, roomNo int64) searchScope {
	if by.Kind == room.KindAgent { // one room at a time, and none of its owner's
		return searchScope{key: "position", args: []any{roomNo, by.No},
			where: `kind = 'message' AND room_no = (SELECT m.room_no FROM room_members m WHERE m.room_no = ? AND m.room_agent_no = ?)`}
	}
	args := []any{by.PublicOnly, by.Admin, by.No}
	if roomNo == 0 { // the plus keeps SQLite on the item numbers
		return searchScope{key: "item_no", where: `+room_no IN (` + sqlReadableRooms + `)`, args: args}
	}
	return searchScope{key: "position", where: `room_no = (` + sqlReadableRooms + ` AND r.room_no = ?)`, args: append(args, roomNo)}
}

// selectSearchStart is the key below which a search begins.
func selectSearchStart(tx store.Reader, in searchScope, q SearchQuery) (key int64, err error) {
	switch {
	case q.Before != uuid.Nil:
		err = tx.QueryRow(`SELECT `+in.key+` FROM room_items WHERE `+in.where+` AND id = ?`, append(in.args, q.Before)...).Scan(&key)
	case q.RoomNo != 0:
		err = tx.QueryRow(`SELECT coalesce(max(position), 0) + 1 FROM room_items WHERE `+in.where, in.args...).Scan(&key)
	default:
		key, err = item.LastNo(tx)
		key++
	}
	return key, err
}

// eachSearchable gives the texts and file names of a range of keys, newest first.
func eachSearchable(tx store.Reader, in searchScope, from, to int64, fn func(key, itemNo int64, text string) error) error {
	var key, no int64
	var sender room.ActorKind
	var text string
	return store.Each(tx, func(row *store.Row) error {
		if err := row.Scan(&key, &no, &sender, &text); err != nil {
			return err
		}
		return fn(key, no, room.ShownBody(sender, text))
	}, `SELECT `+in.key+`, item_no, sender_kind, iif(attachments IS NULL, body,
			concat(body, ' ', (SELECT group_concat(value ->> 'filename', ' ') FROM json_each(attachments))))
		FROM room_items i WHERE `+in.where+` AND `+in.key+` BETWEEN ? AND ? AND kind <> 'room_join' AND deleted_at IS NULL
		AND `+item.NoCardNoticeSQL+` ORDER BY `+in.key+` DESC`, append(in.args, from, to)...)
}

func selectHit(tx store.Reader, itemNo int64) (h Hit, err error) {
	err = tx.QueryRow(`SELECT i.id, t.id, r.room_no, r.id, r.name, i.position, i.sender_name, i.created_at FROM room_items i
		LEFT JOIN room_items t ON t.item_no = i.thread_root_no JOIN rooms r ON r.room_no = i.room_no WHERE i.item_no = ?`, itemNo).
		Scan(&h.ID, &h.ThreadID, &h.Room.No, &h.Room.ID, &h.Room.Name, &h.Position, &h.SenderName, &h.At)
	return h, err
}
