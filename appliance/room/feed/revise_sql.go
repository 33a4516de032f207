package feed

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

// retractEvents drops what was typed behind a deleted command, and marks the mentions of a deleted message as handled.
func retractEvents(tx *store.Tx, it room.Item) error {
	const inRoom = `r.room_agent_no IN (SELECT room_agent_no FROM room_members WHERE room_no = ?1) AND r.room_no = ?1`
	if it.Kind == room.ItemCommand {
		_, err := tx.Exec(`UPDATE room_events AS r SET command = json_array(?3, '')
			WHERE `+inRoom+` AND r.item_no = ?2 AND r.command ->> 0 = ?3`, it.RoomNo, it.No, room.CommandInterrupt)
		return err
	}
	_, err := tx.Exec(`INSERT OR IGNORE INTO room_handled (room_agent_no, sequence)
		SELECT r.room_agent_no, r.sequence + ?2 - r.position FROM room_events r
		WHERE `+inRoom+` AND r.kind = 1 AND r.flag = 1 AND ?2 BETWEEN r.position AND r.position + `+sqlLast+` - r.sequence`,
		it.RoomNo, it.Position)
	return err
}
