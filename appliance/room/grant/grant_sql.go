package grant

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

func queryGrants(tx store.Reader, rest string, args ...any) (all []Grant, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var g Grant
		var project uuid.NullUUID
		err := row.Scan(&g.ID, &g.AgentID, &g.AgentName, &g.Room.No, &g.Room.ID, &g.Room.Name, &g.projectNo, &project, &g.Project,
			&g.CreatedBy, &g.CreatedAt)
		g.ProjectID = optional.Of(project.UUID)
		all = append(all, g)
		return err
	}, `SELECT g.id, a.id, a.name, r.room_no, r.id, r.name, p.project_no, p.id, p.slug, g.created_by, g.created_at FROM room_grants g
		CROSS JOIN room_agents a ON a.room_agent_no = g.room_agent_no CROSS JOIN rooms r ON r.room_no = g.room_no
		LEFT JOIN projects p ON p.project_no = g.project_no `+rest, args...)
	return all, err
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
