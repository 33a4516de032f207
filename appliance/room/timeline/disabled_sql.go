package timeline

import "signalbox/store"

// selectQueuedBy lists the queued runs for a user's messages in all rooms.
func selectQueuedBy(tx store.Reader, personNo int64) ([]Run, error) {
	return store.All(tx, scanRun, runColumns+` INDEXED BY room_runs_queued`+runJoins+`WHERE u.state = 'queued' AND r.deleted_at IS NULL
		AND i.sender_kind = 'person' AND i.sender_no = ? ORDER BY u.item_no`, personNo)
}

// selectMentionsBy lists a user's mentions in all rooms. The notice of an edit stands for the message of its thread that it names.
func selectMentionsBy(tx store.Reader, personNo int64) ([]queuedMention, error) {
	return store.All(tx, scanMention, mentionColumns+fromMentions+`
		AND (i.sender_kind = 'person' AND i.sender_no = ?1 OR i.automatic AND EXISTS (SELECT 1 FROM room_items edited
			WHERE (edited.item_no = i.thread_root_no OR edited.thread_root_no = i.thread_root_no)
				AND edited.sender_kind = 'person' AND edited.sender_no = ?1
				AND instr(replace(i.body, '-', ''), lower(hex(edited.id))) > 0))
		AND EXISTS (SELECT 1 FROM rooms WHERE room_no = e.room_no AND deleted_at IS NULL) ORDER BY i.item_no`, personNo)
}

func isSenderDisabled(tx store.Reader, r Run) (disabled bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_items i CROSS JOIN people p ON p.person_no = i.sender_no
		WHERE i.item_no = ? AND i.sender_kind = 'person' AND p.disabled_at IS NOT NULL)`, r.itemNo).Scan(&disabled)
	return disabled, err
}
