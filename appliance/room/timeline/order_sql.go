package timeline

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

const (
	orderColumns = `SELECT u.order_no, u.id, (SELECT id FROM room_orders WHERE order_no = u.parent_no), coalesce(u.parent_no, 0),
		u.requester_kind, u.requester_no, u.requester_id, u.requester_name, u.requester_no < 0 OR p.guest IS 1, p.disabled_at IS NOT NULL,
		coalesce(iif(u.requester_kind = 'agent', (SELECT owner_no FROM room_agents WHERE room_agent_no = u.requester_no), p.person_no), 0),
		u.room_agent_no, a.id, a.name, a.order_mode, u.room_no, u.message_no, u.thread_no, m.id, t.id, u.item_no,
		u.state, u.hold, u.reason, u.stopped_by, u.exit_status, u.progress, coalesce(u.run_no, u.order_no),
		(SELECT coalesce(min(code), '') FROM room_questions WHERE order_id = u.id AND ` + item.PendingQuestionSQL + `),
		u.is_edited, u.is_unreachable, u.may_continue, u.is_hand_off, u.created_at, u.started_at, u.ended_at, u.written_at, u.stopped_at,
		` + sqlAskedAt + `, iif(u.item_no = u.message_no, m.sender_kind, 'person'), u.floor <> a.floor, r.archived_at IS NOT NULL,
		r.channel_type = 'direct', u.host, u.sequence, u.is_returned, u.has_reply, u.paused_by_no FROM room_orders u`
	orderJoins = ` CROSS JOIN room_agents a ON a.room_agent_no = u.room_agent_no CROSS JOIN rooms r ON r.room_no = u.room_no
		CROSS JOIN room_items m ON m.item_no = u.message_no CROSS JOIN room_items t ON t.item_no = u.thread_no
		LEFT JOIN people p ON u.requester_kind = 'person' AND p.person_no = u.requester_no `
	sqlAskedAt = `coalesce(u.written_at, max(u.created_at, coalesce(m.edited_at, 0)))`

	allOrders     = orderColumns + orderJoins
	queuedOrders  = orderColumns + ` INDEXED BY room_orders_queued` + orderJoins + `WHERE u.state = 'queued'`
	runningOrders = orderColumns + ` INDEXED BY room_orders_running` + orderJoins + `WHERE u.state = 'running' AND u.run_no IS NULL`
	openOrders    = orderColumns + ` INDEXED BY room_orders_open` + orderJoins + `WHERE u.ended_at IS NULL`
)

func scanOrder(row *store.Row) (o order, err error) {
	var requesterID string
	by := &o.Requester
	err = row.Scan(&o.No, &o.ID, &o.ParentID, &o.parentNo,
		&by.Kind, &by.No, &requesterID, &by.Name, &by.Guest, &o.requesterDisabled, &by.OwnerNo,
		&o.AgentNo, &o.AgentID, &o.AgentName, &o.Mode, &o.RoomNo, &o.MessageNo, &o.ThreadNo, &o.MessageID, &o.ThreadID, &o.ItemNo,
		&o.State, &o.Hold, &o.Reason, &o.StoppedBy, &o.ExitStatus, &o.Progress, &o.runNo, &o.Question,
		&o.Edited, &o.Unreachable, &o.MayContinue, &o.isHandOff, &o.CreatedAt, &o.StartedAt, &o.EndedAt, &o.writtenAt, &o.stoppedAt,
		&o.askedAt, &o.sentBy, &o.restored, &o.archived, &o.direct, &o.host, &o.sequence, &o.isReturned, &o.Replied, &o.PausedByNo)
	o.Merged = o.runNo != o.No
	by.ID, _ = uuid.Parse(requesterID) // the platform has none
	return o, err
}

func insertOrder(tx *store.Tx, o *order) (int64, error) {
	by := o.Requester
	alsoFor := store.JSON(append([]int64{}, o.alsoFor...))
	res, err := tx.Exec(`INSERT INTO room_orders (id, room_agent_no, room_no, thread_no, item_no, message_no, parent_no, is_hand_off,
			requester_kind, requester_no, requester_id, requester_name, floor, state, hold, created_at, written_at, also_for, stopped_by, paused_by_no)
		SELECT ?, room_agent_no, ?, ?, ?, ?, nullif(?, 0), ?, ?, ?, ?, ?, floor, 'queued', ?, ?, ?, ?, ?, ?
		FROM room_agents WHERE room_agent_no = ?`,
		o.ID, o.RoomNo, o.ThreadNo, o.ItemNo, o.MessageNo, o.parentNo, o.isHandOff,
		by.Kind, by.No, by.ParticipantID(), by.Name, o.Hold, tx.Now(), o.writtenAt, alsoFor, o.StoppedBy, o.PausedByNo, o.AgentNo)
	return res.LastInsertID(), err
}

// updateOrder also changes the orders that share the run.
func updateOrder(tx *store.Tx, o *order) error {
	return tx.Do(`UPDATE room_orders SET state = ?2, hold = ?3, reason = ?4, stopped_by = ?5, exit_status = ?6, progress = ?7,
		is_edited = ?8, is_unreachable = ?9, may_continue = ?10, started_at = ?11, ended_at = ?12, written_at = ?13, stopped_at = ?14,
		has_reply = ?15, paused_by_no = ?16 WHERE order_no = ?1 OR run_no = ?1`, o.No, o.State, o.Hold, o.Reason, o.StoppedBy, o.ExitStatus, o.Progress,
		o.Edited, o.Unreachable, o.MayContinue, o.StartedAt, o.EndedAt, o.writtenAt, o.stoppedAt, o.Replied, o.PausedByNo)
}

func selectOrder(tx store.Reader, id uuid.UUID) (order, error) {
	return scanOrder(tx.QueryRow(allOrders+`WHERE u.id = ?`, id))
}

func selectOrderByNo(tx store.Reader, no int64) (order, error) {
	return scanOrder(tx.QueryRow(allOrders+`WHERE u.order_no = ?`, no))
}

func selectOrdersOfRun(tx store.Reader, runNo int64) ([]order, error) {
	return store.List(tx, scanOrder, allOrders+`WHERE u.order_no = ?1 OR u.run_no = ?1`, runNo)
}

// selectOrdersOf lists the orders of which an item is the message or the notice, oldest first.
func selectOrdersOf(tx store.Reader, itemNo int64) ([]order, error) {
	return store.List(tx, scanOrder, allOrders+`WHERE u.message_no = ?1 OR u.item_no = ?1 ORDER BY u.order_no`, itemNo)
}

func selectLatestOrdersOf(tx store.Reader, messageNos []int64) ([]order, error) {
	list := store.JSON(append([]int64{}, messageNos...))
	return store.All(tx, scanOrder, allOrders+`WHERE u.order_no IN (SELECT max(n.order_no) FROM json_each(?) j
		CROSS JOIN room_orders n ON n.message_no = j.value GROUP BY n.message_no, n.room_agent_no) ORDER BY u.order_no`, list)
}

// selectLatestInThread lists each agent's last order in a thread.
func selectLatestInThread(tx store.Reader, threadNo int64) ([]order, error) {
	return store.List(tx, scanOrder, allOrders+`WHERE u.order_no IN
		(SELECT max(order_no) FROM room_orders WHERE thread_no = ? GROUP BY room_agent_no) ORDER BY u.order_no`, threadNo)
}

// selectChildren lists what was handed on during a run.
func selectChildren(tx store.Reader, runNo int64) ([]order, error) {
	return store.List(tx, scanOrder, allOrders+`WHERE u.parent_no = ? ORDER BY u.order_no`, runNo)
}

// selectOpenOrders lists those of a room, oldest first. An agent or thread of 0 matches all.
func selectOpenOrders(tx store.Reader, roomNo, agentNo, threadNo int64) ([]order, error) {
	return store.All(tx, scanOrder, openOrders+` AND u.room_no = ? AND ? IN (0, u.room_agent_no) AND ? IN (0, u.thread_no)
		ORDER BY u.order_no`, roomNo, agentNo, threadNo)
}

// selectOpenOrdersAfter begins with the first if it does not find the order, which may have gone with its agent.
func selectOpenOrdersAfter(tx store.Reader, roomNo int64, after uuid.UUID, limit int) ([]order, error) {
	return store.All(tx, scanOrder, openOrders+` AND u.room_no = ?1
		AND u.order_no > coalesce((SELECT order_no FROM room_orders WHERE id = ?2 AND room_no = ?1), 0) ORDER BY u.order_no LIMIT ?3`,
		roomNo, after, limit)
}

// selectStoppable is selectOpenOrders, with the orders that have ended but have handed on work that is still open.
func selectStoppable(tx store.Reader, roomNo, agentNo, threadNo int64) ([]order, error) {
	return store.All(tx, scanOrder, `WITH RECURSIVE live (no) AS (
			SELECT order_no FROM room_orders INDEXED BY room_orders_open WHERE ended_at IS NULL AND (room_no = ?1 OR parent_no IS NOT NULL)
			UNION SELECT parent_no FROM live CROSS JOIN room_orders ON order_no = no WHERE parent_no IS NOT NULL) `+
		orderColumns+` NOT INDEXED`+orderJoins+`WHERE u.order_no IN live AND u.room_no = ?1 AND ?2 IN (0, u.room_agent_no)
		AND ?3 IN (0, u.thread_no) ORDER BY u.order_no`, roomNo, agentNo, threadNo)
}

func selectRunningIn(tx store.Reader, roomNo int64) ([]order, error) {
	return store.List(tx, scanOrder, runningOrders+` AND u.room_no = ? AND NOT u.is_unreachable AND u.reason = '' ORDER BY u.order_no`, roomNo)
}

func selectQueueHead(tx store.Reader, agentNo int64, limit int) ([]order, error) {
	return store.List(tx, scanOrder, queuedOrders+` AND u.room_agent_no = ? AND u.hold = '' ORDER BY u.order_no LIMIT ?`, agentNo, limit)
}

// countQueued counts an agent's orders that wait for their turn, after one number and up to another.
func countQueued(tx store.Reader, agentNo, afterNo, lastNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM room_orders INDEXED BY room_orders_queued
		WHERE state = 'queued' AND room_agent_no = ? AND order_no > ? AND order_no <= ? AND hold = ''`, agentNo, afterNo, lastNo)
}

// hasOtherOrderInThread looks among the orders before one, for any other message than the given one.
func hasOtherOrderInThread(tx store.Reader, threadNo, agentNo, messageNo, beforeNo int64) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_orders WHERE thread_no = ? AND room_agent_no = ? AND message_no <> ?
		AND order_no < ?)`, threadNo, agentNo, messageNo, beforeNo)
}

// hadOpenOrder reports whether a person had an order to the agent that was open at a time, or is now. One that they have never
// confirmed does not count. A text other than "" counts only the orders that began a thread with it.
func hadOpenOrder(tx store.Reader, agentNo, personNo int64, at time.Time, text string) (had bool, err error) {
	const candidates = `SELECT 1 FROM room_orders u INDEXED BY room_orders_by_requester CROSS JOIN room_items m ON m.item_no = u.message_no
		WHERE u.room_agent_no = ?1 AND u.requester_kind = 'person' AND u.requester_no = ?2
		AND (?4 = '' OR m.body = ?4 AND m.thread_root_no IS NULL AND m.attachments IS NULL)`
	return store.Scalar[bool](tx, `SELECT EXISTS (`+candidates+` AND u.ended_at IS NULL AND u.reason = '' AND u.hold <> 'unconfirmed')
		OR EXISTS (`+candidates+` AND u.ended_at > ?3 AND u.state <> 'cancelled')`, agentNo, personNo, at, text)
}

// isGivenTo reports whether the message of an order is an order to another agent too.
func isGivenTo(tx store.Reader, o *order, agentNo int64) (given bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_orders WHERE message_no = ? AND room_agent_no = ?)`, o.MessageNo, agentNo)
}

// selectStopSince finds the name of whoever has stopped an order of the agent in the scene's conversation after a time.
func selectStopSince(tx store.Reader, s *scene, agentNo int64, since time.Time) (by string, err error) {
	err = tx.QueryRow(`SELECT stopped_by FROM room_orders INDEXED BY room_orders_stopped WHERE room_no = ? AND room_agent_no = ?
		AND stopped_at > ? AND (? OR thread_no = ?) LIMIT 1`,
		s.cast.Room.No, agentNo, since, s.cast.Room.Channel == room.ChannelDirect, s.root.no).Scan(&by)
	return by, store.NoRowIsZero(err)
}

func hasNotice(tx store.Reader, threadNo, afterNo int64, body string) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_items WHERE thread_root_no = ? AND item_no > ? AND automatic AND body = ?)`,
		threadNo, afterNo, body)
}

// hasRequesterReplied reports whether an order's requester has written in its thread since.
func hasRequesterReplied(tx store.Reader, o *order) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_items WHERE thread_root_no = ? AND item_no > ? AND kind = 'message'
		AND sender_kind = 'person' AND sender_kind = ? AND sender_no = ?)`, o.ThreadNo, o.ItemNo, o.Requester.Kind, o.Requester.No)
}

func isGuest(tx store.Reader, personNo int64) (guest bool, err error) {
	return store.Scalar[bool](tx, `SELECT ?1 < 0 OR EXISTS (SELECT 1 FROM people WHERE person_no = ?1 AND guest)`, personNo)
}
