package timeline

import (
	"cmp"

	"signalbox/appliance/room"
	"signalbox/store"
)

// selectRange returns items in the direction of the range, of all the room or of the thread of a root.
func selectRange(tx store.Reader, roomNo, root int64, r Range) ([]room.Item, bool, error) {
	side := `i.position < ?2 ORDER BY i.position DESC`
	if r.Forward {
		side = `i.position > ?2 ORDER BY i.position`
	}
	if root == 0 {
		return queryPage(tx, r.Limit, `WHERE i.room_no = ?1 AND `+side, roomNo, r.From)
	}
	return queryPage(tx, r.Limit, `WHERE (i.item_no = ?1 OR i.thread_root_no = ?1) AND `+side, root, r.From)
}

// selectThreads finds the threads that items begin or belong to.
func selectThreads(tx store.Reader, items []room.Item) ([]Thread, error) {
	roots := make([]int64, len(items))
	for i := range items {
		roots[i] = cmp.Or(items[i].ThreadNo, items[i].No)
	}
	list, err := store.JSONText(roots)
	if err != nil {
		return nil, err
	}
	return store.List(tx, func(row *store.Row) (t Thread, err error) {
		var sender room.ActorKind
		err = row.Scan(&t.ID, &t.Position, &sender, &t.SenderName, &t.Excerpt, &t.Replies)
		t.Excerpt = room.ShownBody(sender, t.Excerpt)
		return t, err
	}, `SELECT i.id, i.position, i.sender_kind, i.sender_name, substr(i.body, 1, 200), t.replies
		FROM (SELECT thread_root_no, count(*) AS replies FROM room_items
			WHERE thread_root_no IN (SELECT value FROM json_each(?)) GROUP BY thread_root_no) t
		JOIN room_items i ON i.item_no = t.thread_root_no ORDER BY i.item_no`, list)
}
