package grant

import (
	"github.com/google/uuid"

	"signalbox/store"
)

func queryGrants(tx store.Reader, rest string, args ...any) ([]Grant, error) {
	return store.All(tx, func(row *store.Row) (g Grant, err error) {
		err = row.Scan(&g.ID, &g.AgentID, &g.AgentName, &g.Room.No, &g.Room.ID, &g.Room.Name, &g.projectNo, &g.ProjectID, &g.Project,
			&g.CreatedBy, &g.CreatedAt)
		return g, err
	}, `SELECT g.id, a.id, a.name, r.room_no, r.id, r.name, p.project_no, p.id, p.slug, g.created_by, g.created_at FROM room_grants g
		CROSS JOIN room_agents a ON a.room_agent_no = g.room_agent_no CROSS JOIN rooms r ON r.room_no = g.room_no
		LEFT JOIN projects p ON p.project_no = g.project_no `+rest, args...)
}

func selectAll(tx store.Reader) ([]Grant, error) {
	return queryGrants(tx, `ORDER BY a.name, r.room_no, p.slug`)
}

func selectByID(tx store.Reader, id uuid.UUID) ([]Grant, error) {
	return queryGrants(tx, `WHERE g.id = ?`, id)
}

func selectInForce(tx store.Reader, agentNo int64) ([]Grant, error) {
	return queryGrants(tx, `WHERE g.room_agent_no = ? AND r.archived_at IS NULL`, agentNo)
}

func isMember(tx store.Reader, roomNo, agentNo int64) (in bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_members WHERE room_no = ? AND room_agent_no = ?)`, roomNo, agentNo)
}

func insertGrant(tx *store.Tx, agentNo int64, g Grant) error {
	return tx.Do(`INSERT INTO room_grants (id, room_agent_no, room_no, project_no, created_by, created_at) VALUES (?, ?, ?, ?, ?, ?)`,
		g.ID, agentNo, g.Room.No, g.projectNo, g.CreatedBy, g.CreatedAt)
}

func deleteGrant(tx *store.Tx, id uuid.UUID) error {
	return tx.Do(`DELETE FROM room_grants WHERE id = ?`, id)
}
