package timeline

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// selectReset finds the last reset of a run's conversation; zero for none.
func selectReset(tx store.Reader, r Run) (last reset, err error) {
	err = tx.QueryRow(`SELECT position, id FROM room_resets WHERE room_no = ? AND room_agent_no = ? AND thread_no IN (0, ?)
		ORDER BY position DESC LIMIT 1`, r.roomNo, r.agentNo, r.threadNo).Scan(&last.position, &last.id)
	return last, store.NoRowIsZero(err)
}

func storeReset(tx *store.Tx, at Spot, agentNo, threadNo int64) error {
	_, err := tx.Exec(`INSERT OR REPLACE INTO room_resets (room_no, room_agent_no, thread_no, position, id) VALUES (?, ?, ?, ?, ?)`,
		at.RoomNo, agentNo, threadNo, at.Position, uuid.New())
	return err
}

// selectThreadRunners lists the agents that have ever had a run in a thread.
func selectThreadRunners(tx store.Reader, threadNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT DISTINCT room_agent_no FROM room_runs WHERE thread_no = ?`, threadNo)
}

// selectRoomRunners lists the members that have a runner.
func selectRoomRunners(tx store.Reader, roomNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT room_agent_no FROM room_members CROSS JOIN room_runners USING (room_agent_no) WHERE room_no = ?`,
		roomNo)
}

const queuedRuns = runColumns + ` INDEXED BY room_runs_queued` + runJoins + `WHERE u.state = 'queued' AND u.room_agent_no = ?`

func selectQueuedOf(tx store.Reader, agentNo int64) ([]Run, error) {
	return store.List(tx, scanRun, queuedRuns, agentNo)
}

// selectQueuedBehind lists the next runs of r's conversation.
func selectQueuedBehind(tx store.Reader, r Run, limit int) ([]Run, error) {
	return store.List(tx, scanRun, queuedRuns+` AND u.item_no > ? AND u.room_no = ? AND ? IN (0, u.thread_no)
		AND NOT `+waitsForBridge+` ORDER BY u.item_no LIMIT ?`,
		r.agentNo, r.itemNo, r.roomNo, r.conversationNo(), limit)
}

// mergeRuns has last take along the queued runs of its conversation from first on.
func mergeRuns(tx *store.Tx, first, last Run) error {
	_, err := tx.Exec(`UPDATE room_runs AS u SET state = 'ended', merged_into = ?1 WHERE room_no = ?2 AND room_agent_no = ?3
		AND item_no >= ?4 AND item_no < ?1 AND ?5 IN (0, thread_no) AND state = 'queued' AND NOT `+waitsForBridge,
		last.itemNo, last.roomNo, last.agentNo, first.itemNo, last.conversationNo())
	return err
}

func storeContextRange(tx *store.Tx, r Run, from, to int64) error {
	_, err := tx.Exec(`UPDATE room_runs SET context_from = ?, context_to = ? WHERE item_no = ? AND room_agent_no = ?`,
		from, to, r.itemNo, r.agentNo)
	return err
}

// These take a run's item number as ?1 and its agent as ?2.
const (
	sqlQuestion = `(SELECT ?1 UNION ALL SELECT item_no FROM room_runs WHERE merged_into = ?1 AND room_agent_no = ?2)`
	// What came before the question, and what the agent has said while the run waited.
	sqlContext = `i.kind = 'message' AND (i.item_no < ?1 OR i.sender_kind = 'agent' AND i.sender_no = ?2) AND i.item_no NOT IN ` + sqlQuestion
)

// selectQuestion returns the messages that a run answers, oldest first.
func selectQuestion(tx store.Reader, r Run) ([]room.Item, error) {
	items, _, err := queryPage(tx, maxMerged, `WHERE i.item_no IN `+sqlQuestion+` ORDER BY i.item_no`, r.itemNo, r.agentNo)
	return items, err
}

// selectRunReplies returns the context in the run's thread after a position, newest first.
func selectRunReplies(tx store.Reader, r Run, after int64) ([]room.Item, bool, error) {
	return queryPage(tx, runReplies, `WHERE `+sqlContext+` AND i.thread_root_no = ?3 AND i.position > ?4 ORDER BY i.item_no DESC`,
		r.itemNo, r.agentNo, r.threadNo, after)
}

// selectOtherThreads returns the context outside the run's thread between two positions, newest first.
func selectOtherThreads(tx store.Reader, r Run, after, before int64, limit int) ([]room.Item, bool, error) {
	return queryPage(tx, limit, `WHERE `+sqlContext+` AND i.room_no = ?3 AND i.position > ?4 AND i.position < ?5
		AND coalesce(i.thread_root_no, i.item_no) <> ?6 AND NOT i.automatic AND i.deleted_at IS NULL ORDER BY i.position DESC`,
		r.itemNo, r.agentNo, r.roomNo, after, before, r.threadNo)
}
