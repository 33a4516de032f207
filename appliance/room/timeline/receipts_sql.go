package timeline

import "signalbox/store"

const receiptColumns = `SELECT r.room_agent_no, r.connection_id, r.sequence, r.item_no, i.room_no, coalesce(i.thread_root_no, i.item_no),
	r.thread_posts, r.room_posts FROM room_receipts r CROSS JOIN room_items i ON i.item_no = r.item_no `

func scanReceipt(row *store.Row) (r receipt, err error) {
	err = row.Scan(&r.AgentNo, &r.ConnectionID, &r.Sequence, &r.ItemNo, &r.roomNo, &r.threadNo, &r.threadPosts, &r.roomPosts)
	return r, err
}

func selectReceipts(tx store.Reader, h Host) ([]receipt, error) {
	return store.All(tx, scanReceipt, receiptColumns+`WHERE r.room_agent_no = ? AND r.connection_id = ? ORDER BY r.item_no`,
		h.AgentNo, h.ConnectionID)
}

func selectAllReceipts(tx store.Reader) ([]receipt, error) {
	return store.All(tx, scanReceipt, receiptColumns+`ORDER BY r.room_agent_no, r.item_no`)
}

func hasReceipt(tx store.Reader, m queuedMention) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_receipts WHERE room_agent_no = ? AND sequence = ?)`, m.agentNo, m.sequence).Scan(&has)
	return has, err
}

func hasReceiptOfOtherHost(tx store.Reader, h Host, m Received) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_receipts WHERE room_agent_no = ? AND item_no = ? AND connection_id <> ?)`,
		h.AgentNo, m.ItemNo, h.ConnectionID).Scan(&has)
	return has, err
}

// putReceipt replaces the receipt of an earlier host. It stores nothing if the agent or the message has been removed meanwhile.
func putReceipt(tx *store.Tx, h Host, m Received) error {
	_, err := tx.Exec(`INSERT OR REPLACE INTO room_receipts (room_agent_no, item_no, sequence, connection_id)
		SELECT a.room_agent_no, i.item_no, ?, ? FROM room_agents a CROSS JOIN room_items i WHERE a.room_agent_no = ? AND i.item_no = ?`,
		m.Sequence, h.ConnectionID, h.AgentNo, m.ItemNo)
	return err
}

func abandonReceipt(tx *store.Tx, h Host, sequence int64) error {
	_, err := tx.Exec(`UPDATE room_receipts SET connection_id = '' WHERE room_agent_no = ? AND connection_id = ? AND sequence = ?`,
		h.AgentNo, h.ConnectionID, sequence)
	return err
}

// addPost counts a post on the host's receipts in a thread, or in the whole room if threadNo is 0.
func addPost(tx *store.Tx, h Host, roomNo, threadNo int64) error {
	_, err := tx.Exec(`UPDATE room_receipts AS r SET thread_posts = thread_posts + (?4 <> 0), room_posts = room_posts + (?4 = 0)
		WHERE room_agent_no = ?1 AND connection_id = ?2 AND EXISTS (SELECT 1 FROM room_items i
			WHERE i.item_no = r.item_no AND i.room_no = ?3 AND ?4 IN (0, coalesce(i.thread_root_no, i.item_no)))`,
		h.AgentNo, h.ConnectionID, roomNo, threadNo)
	return err
}

func deleteReceipt(tx *store.Tx, agentNo, sequence int64) error {
	_, err := tx.Exec(`DELETE FROM room_receipts WHERE room_agent_no = ? AND sequence = ?`, agentNo, sequence)
	return err
}

func deleteReceiptsWithPosts(tx *store.Tx, h Host) error {
	_, err := tx.Exec(`DELETE FROM room_receipts WHERE room_agent_no = ? AND connection_id = ? AND thread_posts + room_posts > 0`,
		h.AgentNo, h.ConnectionID)
	return err
}

// deleteUnchangedReceipt deletes a receipt only if it is still as it was read.
func deleteUnchangedReceipt(tx *store.Tx, r receipt) (deleted bool, err error) {
	res, err := tx.Exec(`DELETE FROM room_receipts WHERE room_agent_no = ? AND item_no = ? AND sequence = ? AND connection_id = ?
		AND thread_posts = ? AND room_posts = ?`, r.AgentNo, r.ItemNo, r.Sequence, r.ConnectionID, r.threadPosts, r.roomPosts)
	return res.RowsAffected() > 0, err
}

// selectAwaitedMention fills in only what a notice needs. Nobody awaits a deleted message or an agent that has left the room, and a
// run reports its own outcome.
func selectAwaitedMention(tx store.Reader, agentNo, itemNo int64) (m queuedMention, awaited bool, err error) {
	awaited, err = store.Found(tx.QueryRow(`SELECT a.name, t.room_no, t.item_no, t.id FROM room_items i
		CROSS JOIN room_items t ON t.item_no = coalesce(i.thread_root_no, i.item_no)
		CROSS JOIN rooms r ON r.room_no = i.room_no
		CROSS JOIN room_agents a ON a.room_agent_no = ?1
		WHERE i.item_no = ?2 AND i.deleted_at IS NULL AND r.deleted_at IS NULL
			AND EXISTS (SELECT 1 FROM room_members WHERE room_no = i.room_no AND room_agent_no = ?1)
			AND NOT EXISTS (SELECT 1 FROM room_orders WHERE item_no = ?2 AND room_agent_no = ?1)`, agentNo, itemNo).
		Scan(&m.agentName, &m.roomNo, &m.thread.no, &m.thread.id))
	return m, awaited, err
}
