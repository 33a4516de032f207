package feed

import "signalbox/store"

// sqlUnhandled is the stored mentions of agent ?1 up to number ?2 that are not handled.
const sqlUnhandled = `SELECT r.sequence + i.position - r.position AS sequence, r.room_no
	FROM room_events r CROSS JOIN room_items i ON i.room_no = r.room_no
		AND i.position BETWEEN r.position AND r.position + min(` + sqlLast + `, ?2) - r.sequence
	WHERE r.room_agent_no = ?1 AND r.sequence <= ?2 AND r.kind = 1 AND r.flag = 1 AND NOT EXISTS
		(SELECT 1 FROM room_handled h WHERE h.room_agent_no = ?1 AND h.sequence = r.sequence + i.position - r.position)`

func selectUnhandled(tx store.Reader, agentNo, dropped int64) ([]Mention, error) {
	return store.All(tx, func(row *store.Row) (m Mention, err error) {
		err = row.Scan(&m.Sequence, &m.Room.No, &m.Room.ID, &m.Room.Name)
		m.Dropped = m.Sequence <= dropped
		return m, err
	}, `SELECT m.sequence, m.room_no, rooms.id, rooms.name FROM (`+sqlUnhandled+`
			UNION ALL SELECT unhandled, room_no FROM room_dropped WHERE room_agent_no = ?1 AND unhandled > 0) m
		CROSS JOIN rooms ON rooms.room_no = m.room_no ORDER BY m.sequence`, agentNo, int64(maxSequence))
}

// MarkHandled takes mentions off the agent's list of unhandled ones. It does nothing for an agent that was deleted.
func MarkHandled(tx *store.Tx, agentNo int64, sequences []int64) error {
	if len(sequences) == 0 {
		return nil
	}
	list := store.JSON(sequences)
	if err := tx.Do(`INSERT OR IGNORE INTO room_handled (room_agent_no, sequence) SELECT ?1, value FROM json_each(?2)
		WHERE value >= (SELECT min(sequence) FROM room_events WHERE room_agent_no = ?1)`, agentNo, list); err != nil {
		return err
	}
	return tx.Do(`UPDATE room_dropped SET unhandled = 0
		WHERE room_agent_no = ? AND unhandled IN (SELECT value FROM json_each(?))`, agentNo, list)
}

// dropMentions notes in the rooms' marks which of the mentions up to the number are about to be dropped unhandled.
func dropMentions(tx *store.Tx, agentNo, through int64) error {
	if err := tx.Do(`INSERT INTO room_dropped (room_agent_no, room_no, dropped_through, unhandled)
		SELECT ?1, room_no, max(sequence), max(sequence) FROM (`+sqlUnhandled+`) GROUP BY room_no
		ON CONFLICT DO UPDATE SET unhandled = excluded.unhandled`, agentNo, through); err != nil {
		return err
	}
	return tx.Do(`DELETE FROM room_handled WHERE room_agent_no = ? AND sequence <= ?`, agentNo, through)
}
