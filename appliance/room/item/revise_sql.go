package item

import (
	"cmp"

	"signalbox/appliance/room"
	"signalbox/store"
)

const sqlRevision = `SELECT coalesce(max(revision), 0) FROM room_items WHERE room_no = ?1 AND revision > 0`

// Update stores a new version. It also clears the request's digest, against which a short secret could be guessed.
func Update(tx *store.Tx, it room.Item) error {
	return tx.Do(`UPDATE room_items SET revision = (`+sqlRevision+`) + 1, body = ?3, attachments = nullif(?4, ''), edited_at = ?5,
		deleted_at = ?6, request_digest = iif(request_id IS NULL, NULL, zeroblob(32)) WHERE item_no = ?2`,
		it.RoomNo, it.No, it.Body, string(it.Attachments), it.EditedAt, it.DeletedAt)
}

// QueueErasure records that an item's old content is to be erased from the disk.
func QueueErasure(tx *store.Tx, itemNo int64) error {
	return tx.Do(`INSERT INTO room_erasures (item_no) VALUES (?)`, itemNo)
}

// RaiseRevision has Revised list an item again.
func RaiseRevision(tx *store.Tx, itemNo int64) (roomNo int64, err error) {
	if err := tx.QueryRow(`SELECT room_no FROM room_items WHERE item_no = ?`, itemNo).Scan(&roomNo); err != nil {
		return 0, err
	}
	err = tx.Do(`UPDATE room_items SET revision = (`+sqlRevision+`) + 1 WHERE item_no = ?2`, roomNo, itemNo)
	return roomNo, err
}

// Revised returns the items edited or deleted after a revision, if one is given, and the revision to continue from.
func Revised(tx store.Reader, roomNo int64, after *int64, limit int) (items []room.Item, revision int64, err error) {
	if err := tx.QueryRow(sqlRevision, roomNo).Scan(&revision); err != nil || after == nil || *after >= revision {
		return nil, revision, err
	}
	items, more, err := Query(tx, limit, `WHERE i.room_no = ? AND i.revision > ? AND i.revision > 0 ORDER BY i.revision`, roomNo, *after)
	if more {
		err = tx.QueryRow(`SELECT revision FROM room_items WHERE item_no = ?`, items[len(items)-1].No).Scan(&revision)
	}
	return items, revision, err
}

// Answers returns the automatic replies that the item's own transaction stored.
func Answers(tx store.Reader, to room.Item, limit int) ([]room.Item, error) {
	items, _, err := Query(tx, limit, `WHERE i.thread_root_no = ?1 AND i.item_no > ?2 AND i.automatic
		AND i.created_at - i.ahead = (SELECT created_at - ahead FROM room_items WHERE item_no = ?2) ORDER BY i.item_no`, cmp.Or(to.ThreadNo, to.No), to.No)
	n := 0
	for n < len(items) && items[n].Position == to.Position+int64(n)+1 {
		n++
	}
	return items[:n], err
}
