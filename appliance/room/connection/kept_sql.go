package connection

import (
	"signalbox/store"
)

// keptConnections reads every row.
func keptConnections(tx store.Reader) ([]KeptRow, error) {
	return store.All(tx, func(row *store.Row) (r KeptRow, err error) {
		err = row.Scan(&r.AgentNo, &r.AgentID, &r.AgentName, &r.Suspended, store.JSON(&r.Kept))
		return r, err
	}, `SELECT a.room_agent_no, a.id, a.name, coalesce(p.agents_suspended OR p.guest, 0), c.state
		FROM room_connections c JOIN room_agents a ON a.room_agent_no = c.room_agent_no
		LEFT JOIN people p ON p.person_no = a.owner_no`)
}

// keptRoleExists reports whether the room has a role of exactly this name.
func keptRoleExists(tx store.Reader, roomNo int64, name string) (exists bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_roles WHERE room_no = ? AND name = ? COLLATE BINARY)`, roomNo, name)
}

// keepConnections replaces the agent's row. It does nothing for an agent that was deleted.
func keepConnections(tx *store.Tx, agentNo int64, k Kept) error {
	return tx.Do(`INSERT INTO room_connections (room_agent_no, state)
		SELECT room_agent_no, ? FROM room_agents WHERE room_agent_no = ?
		ON CONFLICT DO UPDATE SET state = excluded.state`, store.JSON(k), agentNo)
}

func forgetConnections(tx *store.Tx, agentNo int64) error {
	return tx.Do(`DELETE FROM room_connections WHERE room_agent_no = ?`, agentNo)
}
