package timeline

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// selectApproval returns the id of an order's question whose approval is not used yet; "" for none.
func selectApproval(tx store.Reader, orderID uuid.UUID) (string, error) {
	var id uuid.UUID
	err := tx.QueryRow(`SELECT i.id FROM room_questions q CROSS JOIN room_items i USING (item_no)
		WHERE q.order_id = ? AND q.state IN ('pending', 'approved') AND q.state = 'approved' LIMIT 1`, orderID).Scan(&id)
	if err != nil {
		return "", store.NoRowIsZero(err)
	}
	return id.String(), nil
}

func moveQuestions(tx *store.Tx, from, to uuid.UUID) error {
	return tx.Do(`UPDATE room_questions SET order_id = ? WHERE order_id = ? AND state IN ('pending', 'approved')`, to, from)
}

// selectHostsOrderID finds the last order that an MCP host is working on in a thread, or for 0 in the room; uuid.Nil for none.
func selectHostsOrderID(tx store.Reader, agentNo, roomNo, threadNo int64) (id uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT u.id FROM room_orders u INDEXED BY room_orders_running CROSS JOIN room_agents a USING (room_agent_no)
		WHERE u.state = 'running' AND u.run_no IS NULL AND u.room_agent_no = ? AND u.room_no = ? AND ? IN (0, u.thread_no)
		AND a.order_mode = 'mcp' ORDER BY u.order_no DESC LIMIT 1`, agentNo, roomNo, threadNo).Scan(&id)
	return id, store.NoRowIsZero(err)
}

// selectUnapprovedCards lists the cards of an order's questions on which its agent has not acted.
func selectUnapprovedCards(tx store.Reader, o *order) ([]room.Item, error) {
	nos, err := store.Column[int64](tx, `SELECT item_no FROM room_questions WHERE room_no = ? AND order_id = ? AND state <> 'used'`, o.RoomNo, o.ID)
	if err != nil || len(nos) == 0 {
		return nil, err
	}
	return item.ByNos(tx, nos)
}

// selectApprovedBy lists the orders in a room whose questions a user has approved.
func selectApprovedBy(tx store.Reader, roomNo, personNo int64) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT order_id FROM room_questions WHERE room_no = ? AND decider_no = ?
		AND state IN ('approved', 'used') AND order_id IS NOT NULL`, roomNo, personNo)
}
