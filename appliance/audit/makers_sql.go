package audit

import (
	"github.com/google/uuid"

	"signalbox/store"
)

const onMakerConflict = ` ON CONFLICT DO UPDATE SET acted_at = excluded.acted_at, audit_no = excluded.audit_no`

func putMaker(tx *store.Tx, target uuid.UUID, principal string, created bool, act *Row) error {
	return tx.Do(`INSERT INTO makers (target_id, principal, created, acted_at, audit_no) VALUES (?, ?, ?, ?, ?)`+onMakerConflict,
		target, principal, created, act.At, act.No)
}

// copyMakers has the makers of one target count as having changed another.
func copyMakers(tx *store.Tx, from, to uuid.UUID, act *Row) error {
	return tx.Do(`INSERT INTO makers (target_id, principal, created, acted_at, audit_no)
		SELECT ?, principal, 0, ?, ? FROM makers WHERE target_id = ?`+onMakerConflict, to, act.At, act.No, from)
}

func deleteMakers(tx *store.Tx, target uuid.UUID) error {
	return tx.Do(`DELETE FROM makers WHERE target_id = ?`, target)
}
