package proposal

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// selectPageOf lists a room's proposals whose cards are older than a message, or all for uuid.Nil; newest first.
func selectPageOf(tx store.Reader, roomNo int64, before uuid.UUID, state State, limit int) ([]Proposal, error) {
	return store.All(tx, scanProposal, sqlProposal+` WHERE i.room_no = ?1 AND i.deleted_at IS NULL AND ?2 IN ('', o.state)
		AND (?3 IS NULL OR o.item_no < (SELECT item_no FROM room_items WHERE id = ?3 AND room_no = ?1))
		ORDER BY o.item_no DESC LIMIT ?4`, roomNo, string(state), store.IDOrNull(before), limit)
}
