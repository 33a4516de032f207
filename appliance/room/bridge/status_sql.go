package bridge

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

func selectStatus(tx store.Reader, p Pair, orderID uuid.UUID) (message, error) {
	return queryMessage(tx, p, `INDEXED BY bridge_messages_order`+ofPair+`m.order_id = ?`, orderID)
}

// selectStatusEntries reports whether an order has an entry that is yet to read its status, and one that has.
func selectStatusEntries(tx store.Reader, orderID uuid.UUID) (queued, attempted bool, err error) {
	err = tx.QueryRow(`SELECT count(*) > count(first_attempt_at), count(first_attempt_at) > 0 FROM bridge_outbox WHERE order_id = ?`,
		orderID).Scan(&queued, &attempted)
	return queued, attempted, err
}

// selectLastStatusEntry returns 0 if no status waits after an entry.
func selectLastStatusEntry(tx store.Reader, pairNo, afterNo int64) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(entry_no), 0) FROM bridge_outbox WHERE pair_no = ? AND rejection = '' AND entry_no > ?
		AND action = 'status'`, pairNo, afterNo)
}

// selectWatchedOrders lists a room's running orders, and the queued ones that have a status message.
func selectWatchedOrders(tx store.Reader, p Pair) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT u.id FROM room_orders u INDEXED BY room_orders_open WHERE u.room_no = ? AND u.ended_at IS NULL
		AND (u.state = 'running' OR EXISTS (SELECT 1 FROM bridge_messages WHERE order_id = u.id))`, p.Room.No)
}

func hasNoticeSince(tx store.Reader, threadNo int64, since time.Time) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_items WHERE thread_root_no = ? AND automatic AND created_at >= ?)`,
		threadNo, since)
}

// selectLastOrderOf finds the last order of a thread, preferably one of which the item is the message or the notice; uuid.Nil if
// there is none.
func selectLastOrderOf(tx store.Reader, itemNo, threadNo int64) (id uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT id FROM room_orders WHERE thread_no = ?2 ORDER BY ?1 IN (message_no, item_no) DESC, order_no DESC LIMIT 1`,
		itemNo, threadNo).Scan(&id)
	return id, store.NoRowIsZero(err)
}
