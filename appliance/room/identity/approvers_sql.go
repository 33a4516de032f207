package identity

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// ApproversOf returns nobody for an agent that is gone.
func ApproversOf(tx store.Reader, agentNo int64) (out Approvers, err error) {
	err = tx.QueryRow(`SELECT approvers IS NOT NULL FROM room_agents WHERE room_agent_no = ?`, agentNo).Scan(&out.Named)
	if err != nil {
		return out, store.NoRowIsZero(err)
	}
	out.Users, err = QueryPeople(tx, `SELECT `+PersonColumns+` FROM room_agents a LEFT JOIN people o ON o.person_no = a.owner_no
		CROSS JOIN people p WHERE a.room_agent_no = ? AND CASE
			WHEN a.approvers IS NOT NULL THEN p.id IN (SELECT unhex(value, '-') FROM json_each(a.approvers))
			WHEN o.kind = 'person' THEN p.person_no = o.person_no
			ELSE p.role = 'admin' AND p.disabled_at IS NULL OR p.kind = 'operator' END
		ORDER BY p.kind <> 'person', p.name`, agentNo)
	return out, err
}

func updateApprovers(tx *store.Tx, agentNo int64, users []uuid.UUID) error {
	return tx.Do(`UPDATE room_agents SET approvers = iif(?1, ?2, NULL) WHERE room_agent_no = ?3`, len(users) > 0, store.JSON(users), agentNo)
}
