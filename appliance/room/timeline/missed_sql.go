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
