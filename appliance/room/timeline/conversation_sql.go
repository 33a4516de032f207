package timeline

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// selectReset finds the last reset of an order's conversation; zero for none.
func selectReset(tx store.Reader, o *order) (last reset, err error) {
	err = tx.QueryRow(`SELECT position, id FROM room_resets WHERE room_no = ? AND room_agent_no = ? AND thread_no IN (0, ?)
		ORDER BY position DESC LIMIT 1`, o.RoomNo, o.AgentNo, o.ThreadNo).Scan(&last.position, &last.id)
	return last, store.NoRowIsZero(err)
}

func storeReset(tx *store.Tx, at Spot, agentNo, threadNo int64) error {
	return tx.Do(`INSERT OR REPLACE INTO room_resets (room_no, room_agent_no, thread_no, position, id) VALUES (?, ?, ?, ?, ?)`,
		at.RoomNo, agentNo, threadNo, at.Position, uuid.New())
}

// selectQueuedBehind lists the next orders of o's conversation.
func selectQueuedBehind(tx store.Reader, o *order, limit int) ([]order, error) {
	return store.List(tx, scanOrder, queuedOrders+` AND u.room_agent_no = ? AND u.order_no > ? AND u.room_no = ? AND ? IN (0, u.thread_no)
		AND NOT `+waitsForBridge+` ORDER BY u.order_no LIMIT ?`, o.AgentNo, o.No, o.RoomNo, o.conversationNo(), limit)
}

func storeMerged(tx *store.Tx, o *order, runNo int64) error {
	return tx.Do(`UPDATE room_orders SET run_no = ? WHERE order_no = ?`, runNo, o.No)
}

func storeContextRange(tx *store.Tx, o *order, from, to int64) error {
	return tx.Do(`UPDATE room_orders SET context_from = ?, context_to = ? WHERE order_no = ?`, from, to, o.No)
}

// These take the number of a run as ?1, its agent as ?2 and its item as ?3.
const (
	sqlQuestion = `(SELECT message_no FROM room_orders WHERE order_no = ?1 OR run_no = ?1)`
	// What came before the question, and what the agent has said while the order waited.
	sqlContext = `i.kind = 'message' AND (i.item_no < ?3 OR i.sender_kind = 'agent' AND i.sender_no = ?2) AND i.item_no NOT IN ` + sqlQuestion
)

// selectQuestion returns the messages that a run answers, oldest first.
func selectQuestion(tx store.Reader, o *order) ([]room.Item, error) {
	items, _, err := item.Query(tx, maxMerged, `WHERE i.item_no IN `+sqlQuestion+` ORDER BY i.item_no`, o.No)
	return items, err
}

// selectRunReplies returns the context in the order's thread after a position, newest first.
func selectRunReplies(tx store.Reader, o *order, after int64) ([]room.Item, bool, error) {
	return item.Query(tx, runReplies, `WHERE `+sqlContext+` AND i.thread_root_no = ?4 AND i.position > ?5 ORDER BY i.item_no DESC`,
		o.No, o.AgentNo, o.ItemNo, o.ThreadNo, after)
}

// selectOtherThreads returns the context outside the order's thread between two positions, newest first.
func selectOtherThreads(tx store.Reader, o *order, after, before int64, limit int) ([]room.Item, bool, error) {
	return item.Query(tx, limit, `WHERE `+sqlContext+` AND i.room_no = ?4 AND i.position > ?5 AND i.position < ?6
		AND coalesce(i.thread_root_no, i.item_no) <> ?7 AND NOT i.automatic AND i.deleted_at IS NULL ORDER BY i.position DESC`,
		o.No, o.AgentNo, o.ItemNo, o.RoomNo, after, before, o.ThreadNo)
}

// isCancelledFor reports whether the agent's last order for a message was cancelled.
func isCancelledFor(tx store.Reader, messageNo, agentNo int64) (cancelled bool, err error) {
	err = tx.QueryRow(`SELECT state = 'cancelled' FROM room_orders WHERE message_no = ? AND room_agent_no = ?
		ORDER BY order_no DESC LIMIT 1`, messageNo, agentNo).Scan(&cancelled)
	return cancelled, store.NoRowIsZero(err)
}
