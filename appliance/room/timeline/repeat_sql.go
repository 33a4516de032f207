package timeline

import (
	"slices"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

// resendPeriod bounds the search for an order that was sent again.
const resendPeriod = 24 * time.Hour

// selectResent finds the run for an earlier order from the channel with the same sender, text and place, which had no answer when
// the item was written. The item must have arrived late, or have been written before that order arrived.
func selectResent(tx *store.Tx, it room.Item, agentNo int64, writtenAt time.Time) (Run, error) {
	isLate := tx.Now().Sub(writtenAt) > freshFor
	return scanRun(tx.QueryRow(runColumns+runJoins+`WHERE u.room_no = ?1 AND u.room_agent_no = ?2 AND u.item_no < ?3 AND u.written_at > ?4
		AND u.state <> 'ended' AND u.floor = a.floor AND i.sender_kind = 'person' AND i.sender_no = ?5 AND i.body = ?6
		AND i.attachments IS NULL AND (u.thread_no = ?7 OR ?7 = 0 AND i.thread_root_no IS NULL) AND (?8 OR i.created_at - i.ahead > ?9)
		AND (u.state <> 'answered' OR NOT EXISTS (SELECT 1 FROM room_items n WHERE n.thread_root_no = u.thread_no AND n.item_no > u.item_no
			AND n.sender_kind = 'agent' AND n.sender_no = ?2 AND n.created_at - n.ahead <= ?9))
		ORDER BY u.item_no DESC LIMIT 1`,
		it.RoomNo, agentNo, it.No, writtenAt.Add(-resendPeriod), it.SenderNo, it.Body, it.ThreadNo, isLate, writtenAt))
}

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
