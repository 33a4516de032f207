package timeline

import "signalbox/store"

// requestFilter selects people's requests. A zero field matches all.
type requestFilter struct {
	roomNo, agentNo, personNo int64
	accountID                 string // that wrote them in the room's channel
	guestsOnly                bool
}

// sqlRequestFilter takes requestFilter.args, and judges the order o for the run or event e.
const sqlRequestFilter = ` AND o.sender_kind = 'person' AND ?1 IN (0, e.room_no) AND ?2 IN (0, e.room_agent_no) AND ?3 IN (0, o.sender_no)
	AND (?4 = '' OR EXISTS (SELECT 1 FROM bridge_messages b WHERE b.item_no = o.item_no AND b.author_id = ?4))
	AND (NOT ?5 OR o.sender_no < 0) AND EXISTS (SELECT 1 FROM rooms WHERE room_no = e.room_no AND deleted_at IS NULL)`

func (f requestFilter) args() []any {
	return []any{f.roomNo, f.agentNo, f.personNo, f.accountID, f.guestsOnly}
}

func selectQueuedBy(tx store.Reader, f requestFilter) ([]Run, error) {
	return store.All(tx, scanRun, runColumns+` INDEXED BY room_runs_queued`+runJoins+`CROSS JOIN room_items o ON o.item_no = u.item_no
		CROSS JOIN room_runs e ON e.item_no = u.item_no AND e.room_agent_no = u.room_agent_no
		WHERE u.state = 'queued'`+sqlRequestFilter+` ORDER BY u.item_no`, f.args()...)
}

func selectMentionsBy(tx store.Reader, f requestFilter) ([]queuedMention, error) {
	return store.All(tx, scanMention, mentionColumns+fromMentions+sqlRequestFilter+` ORDER BY i.item_no`, f.args()...)
}

func isSenderDisabled(tx store.Reader, r Run) (disabled bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM room_items i CROSS JOIN people p ON p.person_no = i.sender_no
		WHERE i.item_no = ? AND i.sender_kind = 'person' AND p.disabled_at IS NOT NULL)`, r.itemNo).Scan(&disabled)
	return disabled, err
}

// allowsGuests is also true in a room that has been unpaired, which leaves its queued runs alone.
func allowsGuests(tx store.Reader, r Run) (allows bool, err error) {
	err = tx.QueryRow(`SELECT NOT EXISTS (SELECT 1 FROM bridge_pairs p WHERE p.room_no = ?
		AND NOT EXISTS (SELECT 1 FROM bridge_agents a WHERE a.bridge_no = p.bridge_no AND a.room_agent_no = ?))`,
		r.roomNo, r.agentNo).Scan(&allows)
	return allows, err
}
