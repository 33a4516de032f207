package timeline

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

// insertPastRecipients records the given agents, and those whose retained events show that the message addressed them.
func insertPastRecipients(tx *store.Tx, it room.Item, agents []int64) error {
	for _, no := range agents {
		if _, err := insertRecipient(tx, it.No, no); err != nil {
			return err
		}
	}
	return tx.Do(`INSERT OR IGNORE INTO room_edit_recipients (item_no, room_agent_no)
		SELECT ?1, m.room_agent_no FROM room_members m WHERE m.room_no = ?2 AND EXISTS
			(SELECT 1 FROM room_events_unrolled e WHERE e.room_agent_no = m.room_agent_no AND e.flag = 1 AND e.item_no = ?1)`,
		it.No, it.RoomNo)
}

func insertRecipient(tx *store.Tx, itemNo, agentNo int64) (added bool, err error) {
	res, err := tx.Exec(`INSERT OR IGNORE INTO room_edit_recipients (item_no, room_agent_no) VALUES (?, ?)`, itemNo, agentNo)
	return res.RowsAffected() > 0, err
}

func deleteRecipient(tx *store.Tx, itemNo, agentNo int64) error {
	return tx.Do(`DELETE FROM room_edit_recipients WHERE item_no = ? AND room_agent_no = ?`, itemNo, agentNo)
}
