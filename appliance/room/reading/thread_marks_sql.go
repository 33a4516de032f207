package reading

import (
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// In all statements of this file, ?1 is a room and ?2 a user.

const sqlIsOwn = `(i.sender_kind = 'person' AND i.sender_no = ?2)`

const sqlCountsAsUnread = `i.kind <> 'room_join' AND i.deleted_at IS NULL AND NOT ` + sqlIsOwn + ` AND ` + item.NoCardNoticeSQL

const sqlRoomMark = `(SELECT max(read_position, joined_position) FROM room_people WHERE room_no = ?1 AND person_no = ?2)`

// sqlWalkBack walks from the room's newest item to its mark, until it has found ?3 unread ones. It passes a streak of the user's own
// posts in one step, because a script that posts as a user never reads.
const sqlWalkBack = `WITH RECURSIVE walk (item_no, below, is_unread, found_before) AS (
	SELECT NULL, last_position + 1, 0, 0 FROM rooms WHERE room_no = ?1
	UNION ALL
	SELECT i.item_no, i.position - iif(` + sqlIsOwn + `, i.streak, 0),
		i.position > coalesce(k.read_position, 0) AND ` + sqlCountsAsUnread + `, w.found_before + w.is_unread
	FROM walk w
	CROSS JOIN room_items i ON i.item_no = (SELECT item_no FROM room_items WHERE room_no = ?1 AND position < w.below
		ORDER BY position DESC LIMIT 1)
	LEFT JOIN room_thread_marks k ON k.room_no = ?1 AND k.person_no = ?2 AND k.thread_no = coalesce(i.thread_root_no, i.item_no)
	WHERE i.position > ` + sqlRoomMark + ` AND w.found_before + w.is_unread < ?3)`

// sqlUnreadItems selects up to ?3 unread messages above the room's mark, and as many replies that the mark has skipped.
var sqlUnreadItems = sqlWalkBack + ` SELECT item_no FROM walk WHERE is_unread
	UNION ALL SELECT item_no FROM (SELECT u.item_no FROM room_thread_marks k INDEXED BY room_thread_marks_unread
		CROSS JOIN room_items u ON u.item_no IN (SELECT i.item_no FROM room_items i
			WHERE i.thread_root_no = k.thread_no AND i.item_no > ` + itemNoAt("k.read_position") + ` AND ` + sqlCountsAsUnread + `
			ORDER BY i.item_no DESC LIMIT ?3)
		WHERE k.room_no = ?1 AND k.person_no = ?2 AND k.read_position < k.skipped_position
		ORDER BY k.skipped_position DESC, u.item_no DESC LIMIT ?3)`

// skipReplies keeps the replies unread that the room's mark is about to pass.
func skipReplies(tx *store.Tx, roomNo, personNo, position int64) error {
	return tx.Do(`INSERT INTO room_thread_marks (room_no, person_no, thread_no, read_position, skipped_position)
		SELECT ?1, ?2, i.thread_root_no, min(i.position) - 1, max(i.position) FROM room_items i
		WHERE i.room_no = ?1 AND i.position > `+sqlRoomMark+` AND i.position <= ?3 AND +i.thread_root_no IS NOT NULL AND `+sqlCountsAsUnread+`
		GROUP BY +i.thread_root_no
		ON CONFLICT DO UPDATE SET skipped_position = excluded.skipped_position`, roomNo, personNo, position)
}

// raiseThreadMark is NotFound when the user is not in the room.
func raiseThreadMark(tx *store.Tx, roomNo, personNo, root, position int64) error {
	return tx.QueryRow(`INSERT INTO room_thread_marks (room_no, person_no, thread_no, read_position, skipped_position)
		SELECT ?1, ?2, ?3, max(?4, read_position, joined_position), 0 FROM room_people WHERE room_no = ?1 AND person_no = ?2
		ON CONFLICT DO UPDATE SET read_position = max(read_position, ?4) RETURNING read_position`, roomNo, personNo, root, position).Scan(&position)
}

// raiseThreadMarks raises those of all threads, and drops the ones that the room's mark then covers.
func raiseThreadMarks(tx *store.Tx, roomNo, personNo, position int64) error {
	err := tx.Do(`DELETE FROM room_thread_marks WHERE room_no = ?1 AND person_no = ?2 AND max(read_position, skipped_position) <= ?3`,
		roomNo, personNo, position)
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE room_thread_marks SET read_position = ?3 WHERE room_no = ?1 AND person_no = ?2 AND read_position < ?3`,
		roomNo, personNo, position)
}
