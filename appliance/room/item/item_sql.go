package item

import (
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// NoCardNoticeSQL is the opposite of IsCardNotice for the item i.
const NoCardNoticeSQL = `NOT (i.automatic AND coalesce(i.request_id, '') GLOB '` + CardNoticePrefix + `*')`

// PendingQuestionSQL selects the cards in room_questions that wait for an answer. The first condition selects the index of open ones.
const PendingQuestionSQL = `room_questions.state IN ('pending', 'approved') AND room_questions.state = 'pending'`

const itemColumns = `i.item_no, i.room_no, i.position, i.id, i.kind, i.sender_kind, i.sender_no, i.sender_id,
	i.sender_name, coalesce(i.on_behalf_of, ''), i.body, coalesce(i.thread_root_no, 0), t.id, coalesce(i.attachments, ''), i.automatic,
	coalesce(i.request_id, ''), i.created_at, i.over_turn_limit, i.edited_at, i.deleted_at,
	CASE WHEN i.revision > 0 THEN EXISTS (SELECT 1 FROM room_erasures x WHERE x.item_no = i.item_no) ELSE 0 END`

// A root that does not exist any more cannot be: the join finds one for every item in a thread.
const fromItems = ` FROM room_items i LEFT JOIN room_items t ON t.item_no = i.thread_root_no `

// scan reads itemColumns, and any columns after them.
func scan(row *store.Row, more ...any) (i room.Item, err error) {
	var attachments string
	err = row.Scan(append([]any{&i.No, &i.RoomNo, &i.Position, &i.ID, &i.Kind, &i.SenderKind, &i.SenderNo, &i.SenderID, &i.SenderName,
		&i.OnBehalfOf, &i.Body, &i.ThreadNo, &i.ThreadID, &attachments, &i.Automatic, &i.RequestID, &i.At, &i.OverTurnLimit,
		&i.EditedAt, &i.DeletedAt, &i.Erasing}, more...)...)
	i.Body = room.ShownBody(i.SenderKind, i.Body)
	if attachments != "" {
		i.Attachments = json.RawMessage(attachments)
	}
	return i, err
}

// Query returns up to limit items i that an SQL clause selects; fewer, but at least one, where their texts together reach
// MaxReadBytes. more reports that there are further ones.
func Query(tx store.Reader, limit int, query string, args ...any) (items []room.Item, more bool, err error) {
	items = []room.Item{}
	size := 0
	err = store.Each(tx, func(row *store.Row) error {
		if len(items) == limit || size >= MaxReadBytes {
			more = true
			return store.ErrStop
		}
		it, err := scan(row)
		items = append(items, it)
		size += len(it.Body) + len(it.Attachments)
		return err
	}, `SELECT `+itemColumns+fromItems+query+` LIMIT ?`, append(args, limit+1)...)
	return items, more, err
}

// ByID finds an item of any room that is not deleted; NotFound when there is none.
func ByID(tx store.Reader, id uuid.UUID) (room.Item, error) {
	return scan(tx.QueryRow(`SELECT `+itemColumns+fromItems+`JOIN rooms r ON r.room_no = i.room_no
		WHERE i.id = ? AND r.deleted_at IS NULL`, id))
}

// ByNo also finds an item of a room that is being deleted.
func ByNo(tx store.Reader, no int64) (room.Item, error) {
	return scan(tx.QueryRow(`SELECT `+itemColumns+fromItems+`WHERE i.item_no = ?`, no))
}

// ByRequest finds what the poster made of a request id in the room, with the digest of its payload.
func ByRequest(tx store.Reader, roomNo int64, kind room.ActorKind, no int64, requestID string) (room.Item, []byte, error) {
	var digest []byte
	it, err := scan(tx.QueryRow(`SELECT `+itemColumns+`, i.request_digest`+fromItems+
		`WHERE i.room_no = ? AND i.sender_kind = ? AND i.sender_no = ? AND i.request_id = ?`, roomNo, kind, no, requestID), &digest)
	return it, digest, err
}

// RoomOfRequest finds the one of an agent's rooms in which it has used a request id; NotFound when there is none.
func RoomOfRequest(tx store.Reader, agentNo int64, requestID string) (id uuid.UUID, err error) {
	return store.Scalar[uuid.UUID](tx, `SELECT r.id FROM room_members m
		CROSS JOIN room_items i INDEXED BY room_items_request ON i.room_no = m.room_no
		CROSS JOIN rooms r ON r.room_no = i.room_no
		WHERE m.room_agent_no = ?1 AND i.sender_kind = 'agent' AND i.sender_no = ?1 AND i.request_id = ?2
		AND r.deleted_at IS NULL LIMIT 1`, agentNo, requestID)
}

// After returns items of a room above a position, oldest first.
func After(tx store.Reader, roomNo, after int64, limit int) ([]room.Item, error) {
	items, _, err := Query(tx, limit, `WHERE i.room_no = ? AND i.position > ? ORDER BY i.position`, roomNo, after)
	return items, err
}

// Between returns items of a room from one position down to another, both included, newest first. Commands are no part
// of the history (rooms H.5). A threadNo other than 0 keeps to that thread.
func Between(tx store.Reader, roomNo, threadNo, from, downTo int64, limit int) (items []room.Item, more bool, err error) {
	if threadNo != 0 {
		return Query(tx, limit, `WHERE (i.item_no = ?1 OR i.thread_root_no = ?1) AND i.position BETWEEN ?2 AND ?3 AND i.kind <> 'command'
			ORDER BY i.item_no DESC`, threadNo, downTo, from)
	}
	return Query(tx, limit, `WHERE i.room_no = ? AND i.position BETWEEN ? AND ? AND i.kind <> 'command'
		ORDER BY i.position DESC`, roomNo, downTo, from)
}

// ByNos returns the items with the numbers, newest first.
func ByNos(tx store.Reader, nos []int64) ([]room.Item, error) {
	items, _, err := Query(tx, len(nos), `WHERE i.item_no IN (SELECT value FROM json_each(?)) ORDER BY i.item_no DESC`, store.JSON(nos))
	return items, err
}

// TimeAt tells when the item at a position of a room was made.
func TimeAt(tx store.Reader, roomNo, position int64) (time.Time, error) {
	return store.Scalar[time.Time](tx, `SELECT created_at FROM room_items WHERE room_no = ? AND position = ?`, roomNo, position)
}

// Insert stores an item at its position, moves the end of the room's log there, and returns its number.
func Insert(tx *store.Tx, i room.Item, digest []byte) (int64, error) {
	if err := tx.Do(`UPDATE rooms SET last_position = ? WHERE room_no = ?`, i.Position, i.RoomNo); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`INSERT INTO room_items (room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name,
		on_behalf_of, body, thread_root_no, attachments, automatic, request_id, request_digest, created_at, ahead, over_turn_limit, streak)
		VALUES (?,?,?,?,?,?,?,?,nullif(?,''),?,?,nullif(?,''),?,nullif(?,''),?,?,?,?,
			coalesce((SELECT streak + 1 FROM room_items
				WHERE ?5 = 'person' AND room_no = ?1 AND position = ?2 - 1 AND sender_kind = ?5 AND sender_no = ?6), 0))`,
		i.RoomNo, i.Position, i.ID, i.Kind, i.SenderKind, i.SenderNo, i.SenderID, i.SenderName, i.OnBehalfOf, i.Body,
		store.OrNull(i.ThreadNo), string(i.Attachments), i.Automatic, i.RequestID, store.BytesOrNull(digest), i.At,
		i.At.Sub(tx.Now()).Microseconds(), i.OverTurnLimit)
	return res.LastInsertID(), err
}

// InsertAttachments records which files an item keeps in use.
func InsertAttachments(tx *store.Tx, itemNo int64, files []room.Attachment) error {
	for _, f := range files {
		if err := tx.Do(`INSERT OR IGNORE INTO room_attachments (item_no, media) VALUES (?, ?)`, itemNo, f.Media); err != nil {
			return err
		}
	}
	return nil
}

// PrecedingAgent finds the agent that wrote the message before a reply in its thread; 0 if no agent did.
func PrecedingAgent(tx store.Reader, reply room.Item) (no int64, err error) {
	err = tx.QueryRow(`SELECT iif(sender_kind = 'agent', sender_no, 0) FROM room_items WHERE item_no = coalesce(
		(SELECT item_no FROM room_items WHERE thread_root_no = ?1 AND item_no < ?2 AND kind = 'message' AND NOT automatic
			ORDER BY item_no DESC LIMIT 1), ?1)`, reply.ThreadNo, reply.No).Scan(&no)
	return no, store.NoRowIsZero(err)
}

// Head is the position of a room's newest item, 0 for none. NotFound: there is no such room.
func Head(tx store.Reader, roomNo int64) (position int64, err error) {
	return store.Scalar[int64](tx, `SELECT last_position FROM rooms WHERE room_no = ? AND deleted_at IS NULL`, roomNo)
}

// LastNo is the number of the newest item of all rooms, 0 for none.
func LastNo(tx store.Reader) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(item_no), 0) FROM room_items`)
}
