package timeline

import "signalbox/store"

// selectQueuedBy lists the queued runs for a user's messages in a room, or in allRooms.
func selectQueuedBy(tx store.Reader, personNo, roomNo int64) ([]Run, error) {
	return store.All(tx, scanRun, runColumns+` INDEXED BY room_runs_queued`+runJoins+`WHERE u.state = 'queued' AND r.deleted_at IS NULL
		AND i.sender_kind = 'person' AND i.sender_no = ? AND ? IN (0, u.room_no) ORDER BY u.item_no`, personNo, roomNo)
}

// selectMentionsBy lists a user's mentions in a room, or in allRooms.
func selectMentionsBy(tx store.Reader, personNo, roomNo int64) ([]queuedMention, error) {
	return store.All(tx, scanMention, mentionColumns+fromMentions+` AND o.sender_kind = 'person' AND o.sender_no = ? AND ? IN (0, e.room_no)
		AND EXISTS (SELECT 1 FROM rooms WHERE room_no = e.room_no AND deleted_at IS NULL) ORDER BY i.item_no`, personNo, roomNo)
}

func isSenderDisabled(tx store.Reader, r Run) (disabled bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_items i CROSS JOIN people p ON p.person_no = i.sender_no
		WHERE i.item_no = ? AND i.sender_kind = 'person' AND p.disabled_at IS NOT NULL)`, r.itemNo).Scan(&disabled)
	return disabled, err
}
