package timeline

import (
	"slices"
	"strings"

	"signalbox/appliance/room"
	"signalbox/appliance/room/roster"
	"signalbox/store"
)

// An order from a channel waits while its bridge is behind, which a disabled one always is, because the channel may have a
// correction or a stop.
const waitsForBridge = `(u.written_at IS NOT NULL AND EXISTS (SELECT 1 FROM bridge_pairs bp CROSS JOIN bridges b USING (bridge_no)
	WHERE bp.room_no = u.room_no AND NOT bp.is_broken AND b.is_behind))`

func selectRunByToken(tx store.Reader, hash string) (order, error) {
	return scanOrder(tx.QueryRow(allOrders+`WHERE u.token_hash = ?`, hash))
}

// selectRuns lists the runs in progress of all runners.
func selectRuns(tx store.Reader) ([]order, error) {
	return store.All(tx, scanOrder, runningOrders+` AND a.order_mode IN ('script', 'conversation')`)
}

func selectRunsOf(tx store.Reader, agentNo int64) ([]order, error) {
	return store.All(tx, scanOrder, runningOrders+` AND u.room_agent_no = ?`, agentNo)
}

// selectNextOrder finds the agent's oldest queued order that can start, or that must end. A script has one run at a time, and a
// conversation one in each thread or direct chat.
func selectNextOrder(tx store.Reader, agentNo int64, g *gate) (order, error) {
	rooms := store.JSON(append([]int64{}, g.behind...))
	return scanOrder(tx.QueryRow(queuedOrders+` AND u.room_agent_no = ?1 AND (`+sqlAskedAt+` < ?3 OR u.floor <> a.floor OR u.hold = ''
		AND NOT EXISTS (SELECT 1 FROM room_orders INDEXED BY room_orders_running WHERE state = 'running' AND run_no IS NULL AND room_agent_no = ?1
			AND (a.order_mode = 'script' OR thread_no = u.thread_no OR room_no = u.room_no AND r.channel_type = 'direct'))
		AND (u.written_at IS NULL OR NOT `+waitsForBridge+` AND u.room_no NOT IN (SELECT value FROM json_each(?2))))
		ORDER BY u.order_no LIMIT 1`, agentNo, rooms, g.expiry(tx.Now())))
}

// WaitsForBridge reports whether an order of the message cannot start until its bridge has caught up.
func WaitsForBridge(tx store.Reader, itemNo int64) (waits bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_orders u WHERE u.message_no = ? AND u.state = 'queued' AND `+waitsForBridge+`)`,
		itemNo)
}

// countTurns counts the runs of o's agent that other agents have started since a user last addressed it in the room or wrote in o's
// thread. Other threads count only if an agent opened them: a loop can open a new one each time, while the rest are separate orders.
func countTurns(tx store.Reader, o *order) (n int, err error) {
	const byUser = `i.sender_kind = 'person' AND i.sender_no > 0`
	return store.Scalar[int](tx, `SELECT count(*) FROM room_orders u CROSS JOIN room_items q ON q.item_no = u.item_no
		CROSS JOIN room_items t ON t.item_no = u.thread_no
		WHERE u.room_no = ?1 AND u.room_agent_no = ?2 AND u.started_at IS NOT NULL AND u.run_no IS NULL AND q.sender_kind = 'agent'
		AND (u.thread_no = ?3 OR t.sender_kind = 'agent')
		AND u.item_no > max(
			coalesce((SELECT a.item_no FROM room_orders a CROSS JOIN room_items i ON i.item_no = a.message_no
				WHERE a.room_no = ?1 AND a.room_agent_no = ?2 AND `+byUser+` ORDER BY a.item_no DESC LIMIT 1), 0),
			coalesce((SELECT i.item_no FROM room_items i WHERE i.thread_root_no = ?3 AND `+byUser+` ORDER BY i.item_no DESC LIMIT 1),
				(SELECT i.item_no FROM room_items i WHERE i.item_no = ?3 AND `+byUser+`), 0))`,
		o.RoomNo, o.AgentNo, o.ThreadNo)
}

func selectRunRoom(tx store.Reader, roomNo int64, in *room.RunInput) error {
	return tx.QueryRow(`SELECT id, name, instructions FROM rooms WHERE room_no = ?`, roomNo).Scan(&in.RoomID, &in.RoomName, &in.Instructions)
}

// hasBridgesEscapes reports whether a message has backslashes and was written in a bridge's channel.
func hasBridgesEscapes(tx store.Reader, it room.Item) (has bool, err error) {
	if !strings.Contains(it.Body, `\`) {
		return false, nil
	}
	return store.Scalar[bool](tx, `SELECT `+writtenInChannel+` FROM room_items o WHERE o.item_no = ?`, it.No)
}

// setup is how an agent takes orders.
type setup struct {
	mode      room.OrderMode
	verbs     []string
	hasNewKey bool // the agent's key was replaced after this was recorded
}

func (s setup) equals(other setup) bool {
	return s.mode == other.mode && s.hasNewKey == other.hasNewKey && slices.Equal(s.verbs, other.verbs)
}

func selectSetup(tx store.Reader, agentNo int64) (s setup, err error) {
	var verbs string
	err = tx.QueryRow(`SELECT order_mode, verbs, has_new_key FROM room_agents WHERE room_agent_no = ?`, agentNo).
		Scan(&s.mode, &verbs, &s.hasNewKey)
	if err != nil {
		return s, err
	}
	s.verbs = roster.SplitVerbs(verbs)
	return s, nil
}

func storeSetup(tx *store.Tx, agentNo int64, s setup) error {
	return tx.Do(`UPDATE room_agents SET order_mode = ?, verbs = ?, has_new_key = 0 WHERE room_agent_no = ?`,
		s.mode, strings.Join(s.verbs, "\n"), agentNo)
}

func selectRoomsWithGaps(tx store.Reader, agentNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT d.room_no FROM room_dropped d CROSS JOIN rooms r ON r.room_no = d.room_no
		WHERE d.room_agent_no = ? AND d.unhandled > 0 AND r.archived_at IS NULL AND r.deleted_at IS NULL`, agentNo)
}

func storeToken(tx *store.Tx, o *order, tokenHash string) error {
	return tx.Do(`UPDATE room_orders SET token_hash = ? WHERE order_no = ?`, tokenHash, o.No)
}

func markFailing(tx *store.Tx, o *order) error {
	return tx.Do(`UPDATE room_orders SET is_failing = 1 WHERE order_no = ?`, o.No)
}

// clearFailing follows a successful run. That says something about another room only if the agent has been failing as much in this one.
func clearFailing(tx *store.Tx, o *order) error {
	return tx.Do(`WITH failing AS MATERIALIZED (SELECT room_no, min(count(*), ?3) AS runs FROM room_orders INDEXED BY room_orders_failing
			WHERE room_agent_no = ?1 AND is_failing = 1 GROUP BY room_no)
		UPDATE room_orders INDEXED BY room_orders_failing SET is_failing = 0 WHERE room_agent_no = ?1 AND is_failing = 1
		AND room_no IN (SELECT room_no FROM failing WHERE runs <= (SELECT runs FROM failing WHERE room_no = ?2))`, o.AgentNo, o.RoomNo, room.FailingAfter)
}

func selectRunnersGiven(tx store.Reader, it room.Item) ([]int64, error) {
	return store.Column[int64](tx, `SELECT DISTINCT room_agent_no FROM room_orders WHERE room_no = ?3
		AND (thread_no = ?1 AND item_no >= ?2 AND started_at IS NOT NULL OR ?2 BETWEEN context_from AND context_to)`,
		rootOf(it).no, it.No, it.RoomNo)
}
