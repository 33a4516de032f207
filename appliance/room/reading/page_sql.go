package reading

import (
	"cmp"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// itemNoAt is SQL for the number of the last item of room ?1 up to a position, or 0. The index of threads is ordered by number.
func itemNoAt(position string) string {
	return `coalesce((SELECT b.item_no FROM room_items b WHERE b.room_no = ?1 AND b.position <= ` + position + `
		ORDER BY b.position DESC LIMIT 1), 0)`
}

// selectRange returns items in the direction of the range, of the room or of the thread of a root.
func selectRange(tx store.Reader, roomNo, root int64, r Range) ([]room.Item, bool, error) {
	side := `i.position < ?2 ORDER BY i.position DESC`
	replies := `item_no <= ` + itemNoAt("?2 - 1") + ` ORDER BY item_no DESC`
	if r.Forward {
		side = `i.position > ?2 ORDER BY i.position`
		replies = `item_no > ` + itemNoAt("?2") + ` ORDER BY item_no`
	}
	if r.SkipCardNotices {
		side = item.NoCardNoticeSQL + ` AND ` + side
		replies = item.NoCardNoticeSQL + ` AND ` + replies
	}
	switch {
	case root != 0:
		return item.Query(tx, r.Limit, `WHERE i.item_no IN (SELECT ?3 UNION ALL
			SELECT item_no FROM (SELECT item_no FROM room_items i WHERE thread_root_no = ?3 AND `+replies+` LIMIT ?4)) AND `+side,
			roomNo, r.From, root, r.Limit+1)
	case r.Folded:
		return item.Query(tx, r.Limit, `WHERE i.item_no IN (SELECT i.item_no FROM room_items i INDEXED BY room_items_roots
			WHERE i.room_no = ?1 AND i.thread_root_no IS NULL AND `+side+` LIMIT ?3) AND `+side, roomNo, r.From, r.Limit+1)
	}
	return item.Query(tx, r.Limit, `WHERE i.room_no = ?1 AND `+side, roomNo, r.From)
}

// sqlProposalThreads has a row for each pending proposal or question in a thread of room ?1.
const sqlProposalThreads = `SELECT c.thread_root_no FROM room_proposals p CROSS JOIN room_items c ON c.item_no = p.item_no
	WHERE p.state IN ('pending', 'running') AND p.state = 'pending' AND c.room_no = ?1 AND c.thread_root_no IS NOT NULL
	UNION ALL SELECT c.thread_root_no FROM room_questions INDEXED BY room_questions_open CROSS JOIN room_items c USING (item_no)
	WHERE ` + item.PendingQuestionSQL + ` AND c.room_no = ?1 AND c.thread_root_no IS NOT NULL`

// sqlFirstAnswer finds the Answer of root t. A proposal is none: it needs its card.
const sqlFirstAnswer = `SELECT min(i.item_no) FROM room_items i
	WHERE i.item_no IN (SELECT item_no FROM room_items WHERE thread_root_no = t.item_no ORDER BY item_no LIMIT 5)
		AND i.sender_kind = 'agent' AND i.kind = 'message' AND NOT i.automatic AND i.deleted_at IS NULL
		AND NOT EXISTS (SELECT 1 FROM room_proposals p WHERE p.item_no = i.item_no)`

// selectThreads sums up for a reader those of the roots that have replies.
func selectThreads(tx store.Reader, roomNo int64, r Range, roots []int64) ([]Thread, error) {
	const read = `coalesce(k.read_position, max(m.read_position, m.joined_position))` // NULL unless the reader is a member
	return store.List(tx, func(row *store.Row) (t Thread, err error) {
		var sender, lastSender room.ActorKind
		err = row.Scan(&t.ID, &t.Position, &sender, &t.SenderName, &t.Excerpt, &lastSender, &t.LastSenderName, &t.LastExcerpt,
			&t.Replies, &t.Read, &t.Unread, &t.Proposals, &t.Answer.Position, &t.Answer.SenderName, &t.Answer.Body, &t.Answer.Whole)
		t.Excerpt = room.ShownBody(sender, t.Excerpt)
		t.LastExcerpt = room.ShownBody(lastSender, t.LastExcerpt)
		return t, err
	}, `SELECT t.id, t.position, t.sender_kind, t.sender_name, substr(t.body, 1, 200), l.sender_kind, l.sender_name, substr(l.body, 1, 200),
			(SELECT count(*) FROM (SELECT 1 FROM room_items i WHERE thread_root_no = t.item_no AND `+item.NoCardNoticeSQL+` LIMIT ?5)),
			coalesce(`+read+`, 0),
			iif(m.person_no IS NULL, 0, (SELECT count(*) FROM (SELECT 1 FROM room_items i
				WHERE i.thread_root_no = t.item_no AND i.item_no > `+itemNoAt(read)+` AND `+sqlCountsAsUnread+` LIMIT ?4))),
			(SELECT count(*) FROM (`+sqlProposalThreads+`) WHERE thread_root_no = t.item_no),
			coalesce(a.position, 0), coalesce(a.sender_name, ''), coalesce(substr(a.body, 1, 2000), ''),
			coalesce(length(a.body) <= 2000 AND a.attachments IS NULL, 0)
		FROM room_items t
		LEFT JOIN room_items a ON a.item_no = (`+sqlFirstAnswer+`)
		CROSS JOIN room_items l ON l.item_no = (SELECT max(item_no) FROM room_items i
			WHERE thread_root_no = t.item_no AND `+item.NoCardNoticeSQL+`)
		LEFT JOIN room_people m ON m.room_no = ?1 AND m.person_no = ?2
		LEFT JOIN room_thread_marks k ON k.room_no = ?1 AND k.person_no = ?2 AND k.thread_no = t.item_no
		WHERE t.item_no IN (SELECT value FROM json_each(?3)) ORDER BY t.item_no`, roomNo, r.ReaderNo, store.JSON(roots), room.MaxUnread,
		cmp.Or(r.MaxReplies, -1))
}

// selectWaitingRoots finds the threads with a pending proposal, and those of the reader's newest unread replies.
func selectWaitingRoots(tx store.Reader, roomNo, readerNo int64) ([]int64, error) {
	return store.Column[int64](tx,
		sqlProposalThreads+` UNION SELECT thread_root_no FROM room_items WHERE item_no IN (`+sqlUnreadItems+`) AND +thread_root_no IS NOT NULL`,
		roomNo, readerNo, room.MaxUnread)
}
