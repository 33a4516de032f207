// Package feedtest stands in for the timeline in tests that need events and nothing else of it.
package feedtest

import (
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// Append stores the item at the end of its room's log, sets its number and position, and queues it for the room's members.
func Append(tx *store.Tx, f *feed.Feed, in room.Room, it *room.Item, a feed.Audience) error {
	members, err := store.All(tx, func(row *store.Row) (m room.Member, err error) {
		err = row.Scan(&m.Agent.No, &m.Listening)
		return m, err
	}, `SELECT room_agent_no, listening FROM room_members WHERE room_no = ? ORDER BY room_agent_no`, in.No)
	if err != nil {
		return err
	}
	if err := Store(tx, it); err != nil {
		return err
	}
	return f.Queue(tx, &room.Cast{Room: in, Members: members}, *it, a)
}

// Store is Append for who queues the item itself.
func Store(tx *store.Tx, it *room.Item) error {
	return tx.QueryRow(`INSERT INTO room_items (room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name,
			on_behalf_of, body, thread_root_no, attachments, automatic, created_at, ahead)
		VALUES (?, (SELECT coalesce(max(position), 0) + 1 FROM room_items WHERE room_no = ?), ?, ?, ?, ?, ?, ?,
			nullif(?, ''), ?, nullif(?, 0), nullif(?, ''), 0, ?, ?)
		RETURNING item_no, position`,
		it.RoomNo, it.RoomNo, it.ID, it.Kind, it.SenderKind, it.SenderNo, it.SenderID, it.SenderName,
		it.OnBehalfOf, it.Body, it.ThreadNo, string(it.Attachments), it.At, it.At.UnixMicro()-tx.Now().UnixMicro()).
		Scan(&it.No, &it.Position)
}
