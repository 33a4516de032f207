package timeline

import (
	"slices"

	"signalbox/appliance/room"
	"signalbox/store"
)

// selectRepeatedMentions lists the unconfirmed mentions with the item's sender and text that are in its thread, or like it in none.
// It starts from the receipts, which are few, because it runs for each order.
func selectRepeatedMentions(tx store.Reader, it room.Item, agentNo int64) (repeated []queuedMention, err error) {
	orders, err := store.Column[int64](tx, `SELECT DISTINCT o.item_no FROM room_receipts p
		CROSS JOIN room_items i ON i.item_no = p.item_no`+joinOrder+`
		WHERE p.room_agent_no = ?1 AND o.room_no = ?2 AND o.sender_kind = 'person' AND o.sender_no = ?3 AND o.body = ?4
		AND o.attachments IS NULL AND ?5 IN (o.item_no, coalesce(o.thread_root_no, 0))`, agentNo, it.RoomNo, it.SenderNo, it.Body, it.ThreadNo)
	for i := 0; i < len(orders) && err == nil; i++ {
		var mentions []queuedMention
		mentions, err = selectMentionsOf(tx, room.Item{No: orders[i], RoomNo: it.RoomNo}, agentNo)
		repeated = append(repeated, mentions...)
	}
	return slices.DeleteFunc(repeated, func(m queuedMention) bool { return !m.unconfirmed }), err
}
