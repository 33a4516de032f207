package bridge

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// isCutOffBy reports whether a room is paired by the bridge, and cannot reach its channel.
func isCutOffBy(tx store.Reader, roomNo int64, bridgeID uuid.UUID) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM bridge_pairs p CROSS JOIN bridges b USING (bridge_no)
		WHERE p.room_no = ? AND b.id = ? AND (p.error <> '' OR b.error <> ''))`, roomNo, bridgeID)
}

// deleteLoneSend gives up sending an item, even after an attempt, unless replies need it as their root.
func deleteLoneSend(tx *store.Tx, itemNo int64) error {
	return tx.Do(`DELETE FROM bridge_outbox WHERE item_no = ?1 AND action = 'send' AND rejection = ''
		AND NOT EXISTS (SELECT 1 FROM room_items WHERE thread_root_no = ?1)`, itemNo)
}
