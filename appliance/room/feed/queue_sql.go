package feed

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// selectEnd reads where an agent's numbering stood before an item that is stored and not yet queued.
func selectEnd(tx store.Reader, agentNo int64, next *room.Item) (*end, error) {
	e := &end{}
	err := tx.QueryRow(`SELECT a.head, coalesce(r.sequence, 0), coalesce(`+sqlLast+`, 0),
			r.sequence IS NOT NULL AND r.last_sequence IS NULL,
			coalesce(r.room_no, 0), coalesce(r.position, 0), coalesce(r.kind, 0), coalesce(r.flag, 0)
		FROM room_agents a LEFT JOIN room_events r ON r.room_agent_no = a.room_agent_no
			AND r.sequence = (SELECT max(sequence) FROM room_events WHERE room_agent_no = a.room_agent_no)
		WHERE a.room_agent_no = ?`, agentNo).
		Scan(&e.head, &e.first, &e.last, &e.open, &e.roomNo, &e.position, &e.kind, &e.flag)
	if e.open && e.roomNo == next.RoomNo {
		e.last-- // an open run takes in whatever is stored
	}
	e.head = max(e.head, e.last)
	return e, err
}

// itemIs reports whether the item is stored under this id.
func itemIs(tx store.Reader, itemNo int64, id uuid.UUID) (bool, error) {
	n, err := queryNumber(tx, `SELECT 1 FROM room_items WHERE item_no = ? AND id = ?`, itemNo, id)
	return n == 1, err
}

// setOpen opens or closes the agent's newest run. OR FAIL spares SQLite the copy of each page that it would keep to undo half
// a statement: an error here ends the whole transaction anyway.
func setOpen(tx *store.Tx, agentNo int64, r *run, open bool) error {
	var last any
	if r.open = open; !open {
		last = r.last
	}
	return tx.Do(`UPDATE OR FAIL room_events SET last_sequence = ? WHERE room_agent_no = ? AND sequence = ?`,
		last, agentNo, r.first)
}

// sqlInsertRuns inserts runs of one item: after what they have in common come agent, number and flag of each.
var sqlInsertRuns = store.NewMany(`INSERT OR FAIL INTO room_events (item_no, room_no, position, kind, command, queued_at,
		room_agent_no, sequence, last_sequence, flag)
	SELECT ?, ?, ?, ?, ?, ?, column1, column2, column2, column3 FROM (`, 3, `)`)

// insertRuns begins a closed run with the item for each of these. command is nil for all but commands.
func insertRuns(tx *store.Tx, it *room.Item, command any, placed []Placed) error {
	shared := []any{it.No, it.RoomNo, it.Position, int64(kindOf(it.Kind)), command, tx.Now().UnixMicro()}
	return store.ExecMany(tx, sqlInsertRuns, shared, placed, func(args []any, p Placed) []any {
		return append(args, p.AgentNo, p.Sequence, p.Flag)
	}, nil)
}

// insertCommand stores what one agent is told.
func insertCommand(tx *store.Tx, it *room.Item, c room.Command, p Placed) error {
	text, err := store.JSONText([2]string{c.Name, c.Args})
	if err != nil {
		return err
	}
	return insertRuns(tx, it, text, []Placed{p})
}
