package identity

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

// agentByRunToken finds the agent of a run in progress that nobody has stopped. A restore does not revive a token. A token is refused while its runner
// is unreachable, since that run may never end.
func agentByRunToken(tx store.Reader, hash string) (room.Agent, error) {
	var no int64
	var run room.RunScope
	err := tx.QueryRow(`SELECT u.room_agent_no, r.room_no, r.id, r.name, t.id, u.id FROM room_orders u
		CROSS JOIN room_agents a ON a.room_agent_no = u.room_agent_no AND a.floor = u.floor
		CROSS JOIN rooms r ON r.room_no = u.room_no CROSS JOIN room_items t ON t.item_no = u.thread_no
		WHERE u.token_hash = ? AND u.state = 'running' AND u.reason = '' AND NOT u.is_unreachable`, hash).
		Scan(&no, &run.Room.No, &run.Room.ID, &run.Room.Name, &run.ThreadID, &run.OrderID)
	if err != nil {
		return room.Agent{}, err
	}
	a, err := agentByNo(tx, no)
	a.Run = &run
	return a, err
}

func revokeRunTokens(tx *store.Tx, agentNo int64) error {
	return tx.Do(`UPDATE room_orders SET token_hash = NULL WHERE room_agent_no = ? AND state = 'running' AND run_no IS NULL`, agentNo)
}
