package timeline

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

// selectPrecedingAgent finds the agent that wrote the message before a reply in its thread; 0 if no agent did.
func selectPrecedingAgent(tx store.Reader, reply room.Item) (no int64, err error) {
	err = tx.QueryRow(`SELECT iif(sender_kind = 'agent', sender_no, 0) FROM room_items WHERE item_no = coalesce(
		(SELECT item_no FROM room_items WHERE thread_root_no = ?1 AND item_no < ?2 AND kind = 'message' AND NOT automatic
			ORDER BY item_no DESC LIMIT 1), ?1)`, reply.ThreadNo, reply.No).Scan(&no)
	return no, store.NoRowIsZero(err)
}

// selectFetchedHistory lists the latest texts with an @ that a bridge fetched into a thread as history, newest first.
func selectFetchedHistory(tx store.Reader, threadNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT i.body FROM bridge_messages m INDEXED BY bridge_messages_thread
		CROSS JOIN room_items i ON i.item_no = m.item_no WHERE m.thread_no = ? AND m.is_history AND instr(i.body, '@') > 0
		ORDER BY m.item_no DESC LIMIT 20`, threadNo)
}

func hasAnsweredRun(tx store.Reader, itemNo int64) (has bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_orders WHERE message_no = ? AND state = 'done')`, itemNo).Scan(&has)
	return has, err
}

func selectRepliers(tx store.Reader, to room.Item) ([]int64, error) {
	return store.Column[int64](tx, `SELECT DISTINCT sender_no FROM room_items WHERE thread_root_no = ? AND item_no > ?
		AND sender_kind = 'agent' AND NOT automatic`,
		rootOf(to).no, to.No)
}
