package question

import (
	"github.com/google/uuid"

	"signalbox/store"
)

const (
	sqlQuestion = `SELECT q.item_no, i.id, q.code, r.room_no, r.id, r.name, (SELECT id FROM room_items WHERE item_no = i.thread_root_no),
	i.position, q.room_agent_no, q.agent_name, q.order_id, q.in_run, q.digest, q.epoch, q.expires_at, q.state, q.decider_no, q.decider_name, q.outcome,
	q.used_by, i.deleted_at IS NOT NULL OR r.deleted_at IS NOT NULL, r.archived_at IS NOT NULL,
	NOT EXISTS (SELECT 1 FROM room_members m WHERE m.room_no = q.room_no AND m.room_agent_no = q.room_agent_no)
	FROM room_questions q CROSS JOIN room_items i ON i.item_no = q.item_no CROSS JOIN rooms r ON r.room_no = q.room_no`
	sqlOpen = sqlQuestion + ` WHERE q.state IN ('pending', 'approved')`
)

func scanQuestion(row *store.Row) (q Question, err error) {
	err = row.Scan(&q.itemNo, &q.ID, &q.Code, &q.Room.No, &q.Room.ID, &q.Room.Name, &q.ThreadID, &q.Position, &q.agentNo, &q.AgentName,
		&q.orderID, &q.inRun, &q.digest, &q.epoch, &q.ExpiresAt, &q.State, &q.deciderNo, &q.Decider,
		&q.Outcome, &q.usedBy, &q.deleted, &q.archived, &q.agentLeft)
	return q, err
}

func selectQuestion(tx store.Reader, id uuid.UUID) (Question, error) {
	return scanQuestion(tx.QueryRow(sqlQuestion+` WHERE q.item_no = (SELECT item_no FROM room_items WHERE id = ?)`, id))
}

func selectByCode(tx store.Reader, roomNo int64, code string) (Question, error) {
	return scanQuestion(tx.QueryRow(sqlQuestion+` WHERE q.room_no = ? AND q.code = ?`, roomNo, code))
}

func selectAmong(tx store.Reader, itemNos []int64) ([]Question, error) {
	return store.All(tx, scanQuestion, sqlQuestion+` WHERE q.item_no IN (SELECT value FROM json_each(?))`, store.JSON(itemNos))
}

func selectOpen(tx store.Reader) ([]Question, error) { return store.All(tx, scanQuestion, sqlOpen) }

func selectOpenOf(tx store.Reader, agentNo, roomNo int64) ([]Question, error) {
	return store.All(tx, scanQuestion, sqlOpen+` AND q.room_no = ? AND q.room_agent_no = ?`, roomNo, agentNo)
}

func insertQuestion(tx *store.Tx, q *Question) error {
	return tx.Do(`INSERT INTO room_questions (item_no, room_no, code, room_agent_no, agent_name, order_id, in_run, digest, epoch,
		expires_at, state) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 'pending')`, q.itemNo, q.Room.No, q.Code, q.agentNo, q.AgentName,
		store.IDOrNull(q.orderID), q.inRun, q.digest, q.epoch, q.ExpiresAt)
}

func updateQuestion(tx *store.Tx, q *Question) error {
	return tx.Do(`UPDATE room_questions SET state = ?, decider_no = ?, decider_name = ?, outcome = ?, used_by = ? WHERE item_no = ?`,
		string(q.State), q.deciderNo, q.Decider, q.Outcome, q.usedBy, q.itemNo)
}
