package timeline

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

const sqlRevision = `SELECT coalesce(max(revision), 0) FROM room_items WHERE room_no = ?1 AND revision > 0`

// updateItem also clears the request's digest, against which a short secret could be guessed.
func updateItem(tx *store.Tx, it room.Item) error {
	_, err := tx.Exec(`UPDATE room_items SET revision = (`+sqlRevision+`) + 1, body = ?3, attachments = nullif(?4, ''), edited_at = ?5,
		deleted_at = ?6, request_digest = iif(request_id IS NULL, NULL, zeroblob(32)) WHERE item_no = ?2`,
		it.RoomNo, it.No, it.Body, string(it.Attachments), it.EditedAt, it.DeletedAt)
	return err
}

func insertErasure(tx *store.Tx, itemNo int64) error {
	_, err := tx.Exec(`INSERT INTO room_erasures (item_no) VALUES (?)`, itemNo)
	return err
}

func raiseRevision(tx *store.Tx, itemNo int64) (roomNo int64, err error) {
	if err := tx.QueryRow(`SELECT room_no FROM room_items WHERE item_no = ?`, itemNo).Scan(&roomNo); err != nil {
		return 0, err
	}
	_, err = tx.Exec(`UPDATE room_items SET revision = (`+sqlRevision+`) + 1 WHERE item_no = ?2`, roomNo, itemNo)
	return roomNo, err
}

// selectRevised returns the items edited or deleted after a revision, if one is given, and the revision to continue from.
func selectRevised(tx store.Reader, roomNo int64, after *int64, limit int) (items []room.Item, revision int64, err error) {
	if err := tx.QueryRow(sqlRevision, roomNo).Scan(&revision); err != nil || after == nil || *after >= revision {
		return nil, revision, err
	}
	items, more, err := queryPage(tx, limit, `WHERE i.room_no = ? AND i.revision > ? AND i.revision > 0 ORDER BY i.revision`, roomNo, *after)
	if more {
		err = tx.QueryRow(`SELECT revision FROM room_items WHERE item_no = ?`, items[len(items)-1].No).Scan(&revision)
	}
	return items, revision, err
}

// selectAnswers returns the automatic replies that the item's own transaction stored.
func selectAnswers(tx store.Reader, to room.Item) ([]room.Item, error) {
	items, _, err := queryPage(tx, maxAnswers, `WHERE i.thread_root_no = ?1 AND i.item_no > ?2 AND i.automatic
		AND i.created_at - i.ahead = (SELECT created_at - ahead FROM room_items WHERE item_no = ?2) ORDER BY i.item_no`, rootOf(to).no, to.No)
	n := 0
	for n < len(items) && items[n].Position == to.Position+int64(n)+1 {
		n++
	}
	return items[:n], err
}

// deleteTopic makes the next notification about the topic start a new thread.
func deleteTopic(tx *store.Tx, itemNo int64) error {
	_, err := tx.Exec(`DELETE FROM room_topics WHERE item_no = ?`, itemNo)
	return err
}

// clearCard removes a proposal's copy of what its card quotes. Its ids and state stay, since it may be running.
func clearCard(tx *store.Tx, itemNo int64) error {
	_, err := tx.Exec(`UPDATE room_proposals SET plan = json_set(plan, '$.subject', '') WHERE item_no = ?`, itemNo)
	return err
}

func selectOutcomeID(tx store.Reader, card room.Item) (id uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT id FROM room_items WHERE room_no = ?1 AND sender_kind = 'platform' AND sender_no = 0
		AND request_id > ?2 AND request_id < ?2 || '~' AND deleted_at IS NULL`, card.RoomNo, outcomePrefixOf(card.ID)).Scan(&id)
	return id, err
}

func selectRunnersGiven(tx store.Reader, it room.Item) ([]int64, error) {
	return store.Column[int64](tx, `SELECT DISTINCT room_agent_no FROM room_orders WHERE room_no = ?3
		AND (thread_no = ?1 AND item_no >= ?2 AND started_at IS NOT NULL OR ?2 BETWEEN context_from AND context_to)`,
		rootOf(it).no, it.No, it.RoomNo)
}
