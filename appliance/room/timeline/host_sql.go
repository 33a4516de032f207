package timeline

import (
	"github.com/google/uuid"

	"signalbox/store"
)

const (
	hasNoRunner   = `a.order_mode IN ('', 'mcp')`
	queuedForHost = queuedOrders + ` AND u.room_agent_no = ? AND ` + hasNoRunner
)

func selectOrderAt(tx store.Reader, agentNo, itemNo int64) (order, error) {
	return scanOrder(tx.QueryRow(allOrders+`WHERE u.item_no = ? AND u.room_agent_no = ?`, itemNo, agentNo))
}

// selectHeld lists the orders that an agent's hosts hold, oldest first.
func selectHeld(tx store.Reader, agentNo int64) ([]order, error) {
	return store.All(tx, scanOrder, orderColumns+` INDEXED BY room_orders_held`+orderJoins+`WHERE u.host <> '' AND u.room_agent_no = ?
		ORDER BY u.order_no`, agentNo)
}

// selectLastTaken finds the order that an agent got last in a thread.
func selectLastTaken(tx store.Reader, agentNo, threadNo int64) (order, error) {
	return scanOrder(tx.QueryRow(allOrders+`WHERE u.order_no =
		(SELECT max(order_no) FROM room_orders WHERE thread_no = ? AND room_agent_no = ? AND started_at IS NOT NULL)`, threadNo, agentNo))
}

func selectAlsoFor(tx store.Reader, orderNo int64) ([]order, error) {
	return store.All(tx, scanOrder, allOrders+`WHERE u.order_no IN
		(SELECT j.value FROM room_orders n CROSS JOIN json_each(n.also_for) j WHERE n.order_no = ?)`, orderNo)
}

// selectOpenOf leaves out the orders that share the run of another.
func selectOpenOf(tx store.Reader, agentNo int64) ([]order, error) {
	return store.All(tx, scanOrder, openOrders+` AND u.room_agent_no = ? AND u.run_no IS NULL ORDER BY u.order_no`, agentNo)
}

func selectQueuedForHost(tx store.Reader, agentNo int64) ([]order, error) {
	return store.All(tx, scanOrder, queuedForHost+` ORDER BY u.order_no`, agentNo)
}

func selectHeldByBridge(tx store.Reader, agentNo int64) ([]order, error) {
	return store.All(tx, scanOrder, queuedForHost+` AND `+waitsForBridge+` ORDER BY u.order_no`, agentNo)
}

// selectHostedAgents lists the agents whose hosts hold orders, or have some to get.
func selectHostedAgents(tx store.Reader) ([]int64, error) {
	return store.Column[int64](tx, `SELECT room_agent_no FROM room_orders INDEXED BY room_orders_held WHERE host <> ''
		UNION SELECT u.room_agent_no FROM room_orders u INDEXED BY room_orders_queued
		CROSS JOIN room_agents a ON a.room_agent_no = u.room_agent_no WHERE u.state = 'queued' AND `+hasNoRunner)
}

func storeHost(tx *store.Tx, id uuid.UUID, connectionID string, sequence int64) error {
	return tx.Do(`UPDATE room_orders SET host = ?, sequence = ? WHERE id = ?`, connectionID, sequence, id)
}

func storeReturned(tx *store.Tx, id uuid.UUID) error {
	return tx.Do(`UPDATE room_orders SET is_returned = 1 WHERE id = ?`, id)
}

// releaseEnded lets go of the ended orders of a host, and of its predecessors.
func releaseEnded(tx *store.Tx, h Host) error {
	return tx.Do(`UPDATE room_orders INDEXED BY room_orders_held SET host = ''
		WHERE host <> '' AND room_agent_no = ? AND host IN (?, ?) AND ended_at IS NOT NULL`, h.AgentNo, h.ConnectionID, formerHost)
}
