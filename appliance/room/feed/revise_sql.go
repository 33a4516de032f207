package feed

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

// retractEvents drops what was typed behind a deleted command, and marks the mentions of a deleted message as handled.
func retractEvents(tx *store.Tx, it room.Item) error {
	const inRoom = `r.room_agent_no IN (SELECT room_agent_no FROM room_members WHERE room_no = ?1) AND r.room_no = ?1`
	if it.Kind == room.ItemCommand {
		return tx.Do(`UPDATE room_events AS r SET command = json_array(?3, '')
			WHERE `+inRoom+` AND r.item_no = ?2 AND r.command ->> 0 = ?3`, it.RoomNo, it.No, room.CommandInterrupt)
	}
	return tx.Do(`INSERT OR IGNORE INTO room_handled (room_agent_no, sequence)
		SELECT r.room_agent_no, r.sequence + ?2 - r.position FROM room_events r
		WHERE `+inRoom+` AND r.kind = 1 AND r.flag = 1 AND ?2 BETWEEN r.position AND r.position + `+sqlLast+` - r.sequence`,
		it.RoomNo, it.Position)
}

// clearFlag cuts an event out of its run, stores it without the flag, and returns its item.
func clearFlag(tx *store.Tx, agentNo, sequence int64) (itemNo int64, err error) {
	var first, last int64
	err = tx.QueryRow(`SELECT r.sequence, `+sqlLast+` FROM room_events r WHERE r.room_agent_no = ? AND r.sequence <= ?
		ORDER BY r.sequence DESC LIMIT 1`, agentNo, sequence).Scan(&first, &last)
	if err != nil {
		return 0, err
	}
	if sequence < last {
		if err := splitRun(tx, agentNo, first, sequence+1); err != nil {
			return 0, err
		}
	}
	if sequence > first {
		if err := splitRun(tx, agentNo, first, sequence); err != nil {
			return 0, err
		}
	}
	err = tx.Do(`UPDATE room_events SET flag = 0, last_sequence = sequence WHERE room_agent_no = ? AND sequence = ?`, agentNo, sequence)
	if err != nil {
		return 0, err
	}
	return queryNumber(tx, `SELECT item_no FROM room_events WHERE room_agent_no = ? AND sequence = ?`, agentNo, sequence)
}

// splitRun makes the events from number at on a run of their own, which is open if the whole was.
func splitRun(tx *store.Tx, agentNo, first, at int64) error {
	err := tx.Do(`INSERT INTO room_events (room_agent_no, sequence, last_sequence, item_no, room_no, position, kind, flag, queued_at)
		SELECT ?1, ?3, r.last_sequence, i.item_no, r.room_no, i.position, r.kind, r.flag, i.created_at - i.ahead
		FROM room_events r CROSS JOIN room_items i ON i.room_no = r.room_no AND i.position = r.position + ?3 - ?2
		WHERE r.room_agent_no = ?1 AND r.sequence = ?2`, agentNo, first, at)
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE room_events SET last_sequence = ? WHERE room_agent_no = ? AND sequence = ?`, at-1, agentNo, first)
}
