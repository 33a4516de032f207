package notify

import "signalbox/store"

// countPendingProposals also returns the position of the room's newest pending card.
func countPendingProposals(tx store.Reader, roomID string) (count, position int64, err error) {
	// The first condition selects the index of open proposals.
	err = tx.QueryRow(`SELECT count(*), coalesce(max(i.position), 0) FROM room_proposals p CROSS JOIN room_items i ON i.item_no = p.item_no
		WHERE p.state IN ('pending', 'running') AND p.state <> 'running' AND i.room_no = (SELECT room_no FROM rooms WHERE id = unhex(?, '-'))`,
		roomID).Scan(&count, &position)
	return count, position, err
}
