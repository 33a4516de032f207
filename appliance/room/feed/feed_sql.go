package feed

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// selectState reads the numbering of an agent. NotFound when there is no such agent.
func selectState(tx store.Reader, agentNo int64) (st State, err error) {
	err = tx.QueryRow(`SELECT a.head, a.floor, a.holes, coalesce(e.sequence, 0), e.queued_at,
			coalesce((SELECT max(sequence) FROM room_events WHERE room_agent_no = a.room_agent_no), 0),
			coalesce((SELECT max(dropped_through) FROM room_dropped WHERE room_agent_no = a.room_agent_no), 0)
		FROM room_agents a LEFT JOIN room_events e ON e.room_agent_no = a.room_agent_no
			AND e.sequence = (SELECT min(sequence) FROM room_events WHERE room_agent_no = a.room_agent_no)
		WHERE a.room_agent_no = ?`, agentNo).
		Scan(&st.Head, &st.Floor, &st.Holes, &st.Oldest, &st.OldestAt, &st.Newest, &st.Dropped)
	return st, err
}

// SelectHead is the last number issued to the agent; 0 when it was deleted.
func SelectHead(tx store.Reader, agentNo int64) (int64, error) {
	return queryNumber(tx, `SELECT max(head, coalesce((SELECT max(sequence) FROM room_events WHERE room_agent_no = ?1), 0))
		FROM room_agents WHERE room_agent_no = ?1`, agentNo)
}

// selectNth is the number of the agent's nth oldest event, from 1.
func selectNth(tx store.Reader, agentNo, n int64) (sequence int64, err error) {
	err = tx.QueryRow(`SELECT sequence FROM room_events WHERE room_agent_no = ? ORDER BY sequence LIMIT 1 OFFSET ?`,
		agentNo, n-1).Scan(&sequence)
	return sequence, err
}

// firstSince is the agent's oldest event that was queued at the time or later, 0 for none.
func firstSince(tx store.Reader, agentNo int64, at time.Time) (int64, error) {
	return queryNumber(tx, `SELECT sequence FROM room_events WHERE room_agent_no = ? AND queued_at >= ?
		ORDER BY sequence LIMIT 1`, agentNo, at)
}

// selectLast is the agent's newest event up to the number.
func selectLast(tx store.Reader, agentNo, through int64) (int64, error) {
	return queryNumber(tx, `SELECT sequence FROM room_events WHERE room_agent_no = ? AND sequence <= ?
		ORDER BY sequence DESC LIMIT 1`, agentNo, through)
}

// lastOfRoom is selectLast among the events of one room.
func lastOfRoom(tx store.Reader, agentNo, roomNo, through int64) (int64, error) {
	return queryNumber(tx, `SELECT sequence FROM room_events WHERE room_agent_no = ? AND room_no = ? AND sequence <= ?
		ORDER BY sequence DESC LIMIT 1`, agentNo, roomNo, through)
}

// droppedThrough is the room's mark, 0 for none.
func droppedThrough(tx store.Reader, agentNo, roomNo int64) (int64, error) {
	return queryNumber(tx, `SELECT dropped_through FROM room_dropped WHERE room_agent_no = ? AND room_no = ?`, agentNo, roomNo)
}

// selectMissed counts unaddressed messages of the room above base, up to through.
func selectMissed(tx store.Reader, agentNo, roomNo, base, through int64) (int64, error) {
	return queryNumber(tx, `SELECT count(*) FROM room_events WHERE room_agent_no = ? AND sequence > ? AND sequence <= ?
		AND room_no = ? AND kind = 1 AND flag = 0`, agentNo, base, through, roomNo)
}

// queryNumber runs a query for one number, 0 where there is none.
func queryNumber(tx store.Reader, query string, args ...any) (n int64, err error) {
	err = tx.QueryRow(query, args...).Scan(&n)
	if fault.Is(err, fault.NotFound) {
		return 0, nil
	}
	return n, err
}

const eventColumns = `sequence, item_no, room_no, kind, flag, command, queued_at`

// scanEvent reads the columns of an event.
func scanEvent(row *store.Row) (s Stored, err error) {
	var command *string
	if err := row.Scan(&s.Sequence, &s.ItemNo, &s.RoomNo, &s.Kind, &s.Flag, &command, &s.QueuedAt); err != nil {
		return s, err
	}
	if command != nil {
		var c [2]string
		err = store.FromJSON(*command, &c)
		s.Command = &room.Command{Name: c[0], Args: c[1]}
	}
	return s, err
}

// selectPage reads events above the number, oldest first.
func selectPage(tx store.Reader, agentNo, after int64, limit int) ([]Stored, error) {
	return store.All(tx, scanEvent, `SELECT `+eventColumns+` FROM room_events WHERE room_agent_no = ? AND sequence > ?
		ORDER BY sequence LIMIT ?`, agentNo, after, limit)
}

// findEvent looks for the agent's event of an item.
func findEvent(tx store.Reader, agentNo, itemNo int64) (Stored, bool, error) {
	s, err := scanEvent(tx.QueryRow(`SELECT `+eventColumns+` FROM room_events WHERE room_agent_no = ? AND item_no = ?
		ORDER BY sequence LIMIT 1`, agentNo, itemNo))
	if fault.Is(err, fault.NotFound) {
		return Stored{}, false, nil
	}
	return s, err == nil, err
}

// selectLost lists the rooms the agent is in of which a number above after was dropped: marked so, or stored up to
// cutoff.
func selectLost(tx store.Reader, agentNo, after, cutoff int64) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT r.id FROM room_members m JOIN rooms r ON r.room_no = m.room_no
		WHERE m.room_agent_no = ?1 AND (
			EXISTS (SELECT 1 FROM room_dropped d WHERE d.room_agent_no = ?1 AND d.room_no = m.room_no AND d.dropped_through > ?2)
			OR m.room_no IN (SELECT e.room_no FROM room_events e WHERE e.room_agent_no = ?1 AND e.sequence > ?2 AND e.sequence <= ?3))`,
		agentNo, after, cutoff)
}

// selectItem reads what the body of an event is made of.
func selectItem(tx store.Reader, itemNo int64) (it room.Item, err error) {
	var onBehalfOf, attachments *string
	var thread uuid.NullUUID
	err = tx.QueryRow(`SELECT i.item_no, i.room_no, i.position, i.id, i.kind, i.sender_kind, i.sender_no, i.sender_id, i.sender_name,
			i.on_behalf_of, i.body, t.id, i.attachments, i.created_at
		FROM room_items i LEFT JOIN room_items t ON t.item_no = i.thread_root_no WHERE i.item_no = ?`, itemNo).
		Scan(&it.No, &it.RoomNo, &it.Position, &it.ID, &it.Kind, &it.SenderKind, &it.SenderNo, &it.SenderID, &it.SenderName,
			&onBehalfOf, &it.Body, &thread, &attachments, &it.At)
	if err != nil {
		return it, err
	}
	it.ThreadID = thread.UUID
	if onBehalfOf != nil {
		it.OnBehalfOf = *onBehalfOf
	}
	if attachments != nil {
		it.Attachments = json.RawMessage(*attachments)
	}
	return it, nil
}

// selectRoom reads what events tell of a room.
func selectRoom(tx store.Reader, roomNo int64) (w Where, err error) {
	w.Room.No = roomNo
	err = tx.QueryRow(`SELECT id, name, channel_type FROM rooms WHERE room_no = ?`, roomNo).Scan(&w.Room.ID, &w.Room.Name, &w.Channel)
	return w, err
}

// selectOldest lists agents above the number with the time of their oldest event, zero for those without.
func selectOldest(tx store.Reader, after int64, limit int) ([]OldestOf, error) {
	return store.All(tx, func(row *store.Row) (o OldestOf, err error) {
		err = row.Scan(&o.AgentNo, &o.At)
		return o, err
	}, `SELECT a.room_agent_no,
			(SELECT e.queued_at FROM room_events e WHERE e.room_agent_no = a.room_agent_no ORDER BY e.sequence LIMIT 1)
		FROM room_agents a WHERE a.room_agent_no > ? ORDER BY a.room_agent_no LIMIT ?`, after, limit)
}

// selectAgents lists agents above the number.
func selectAgents(tx store.Reader, after int64, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT room_agent_no FROM room_agents WHERE room_agent_no > ? ORDER BY room_agent_no LIMIT ?`, after, limit)
}

// roomAgents lists the members of a room.
func roomAgents(tx store.Reader, roomNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT room_agent_no FROM room_members WHERE room_no = ? ORDER BY room_agent_no`, roomNo)
}

// sqlInsertEvents numbers an event for each member that the condition admits. The select reads the table it writes to, so
// SQLite collects the numbers before it writes the first row.
func sqlInsertEvents(flag, condition string) string {
	return `INSERT INTO room_events (room_agent_no, sequence, item_no, room_no, kind, flag, command, queued_at)
		SELECT m.room_agent_no, 1 + max(a.head,
				coalesce((SELECT max(e.sequence) FROM room_events e WHERE e.room_agent_no = m.room_agent_no), 0)),
			?2, ?1, ?3, ` + flag + `, ?5, ?6
		FROM room_members m JOIN room_agents a ON a.room_agent_no = m.room_agent_no
		WHERE m.room_no = ?1 AND ` + condition + `
		RETURNING room_agent_no, sequence, flag`
}

// Of flag, the fourth parameter is a constant or a list of agents; of the condition, the seventh is an agent.
var (
	feedInsertAll       = sqlInsertEvents(`?4`, `m.room_agent_no <> ?7`)
	feedInsertListening = sqlInsertEvents(`m.listening + 0 * ?4`, `m.room_agent_no <> ?7`)
	feedInsertSome      = sqlInsertEvents(`m.room_agent_no IN (SELECT value FROM json_each(?4))`, `m.room_agent_no <> ?7`)
	feedInsertOne       = sqlInsertEvents(`?4`, `m.room_agent_no = ?7`)
	feedInsertOneJoin   = sqlInsertEvents(`m.listening + 0 * ?4`, `m.room_agent_no = ?7`)
)

// insertEvents queues one event for every member of the room and appends what was placed.
func insertEvents(tx *store.Tx, dst []Placed, r Row, flags Flags) ([]Placed, error) {
	query, flag := feedInsertAll, any(flags.All)
	switch {
	case flags.Listening:
		query, flag = feedInsertListening, 0
	case !flags.All && len(flags.Some) > 0:
		query, flag = feedInsertSome, jsonNumbers(flags.Some)
	}
	return placeEvents(tx, dst, query, r.RoomNo, r.ItemNo, int(r.Kind), flag, nil, tx.Now(), r.Except)
}

// insertOne queues one event for one agent, if it is a member of the room.
func insertOne(tx *store.Tx, dst []Placed, r Row, agentNo int64, flags Flags,
	c *room.Command) ([]Placed, error) {
	if agentNo == r.Except {
		return dst, nil
	}
	query := feedInsertOne
	if flags.Listening {
		query = feedInsertOneJoin
	}
	var command *string
	if c != nil {
		text, err := store.JSONText([2]string{c.Name, c.Args})
		if err != nil {
			return nil, err
		}
		command = &text
	}
	return placeEvents(tx, dst, query, r.RoomNo, r.ItemNo, int(r.Kind), flags.All && !flags.Listening, command, tx.Now(), agentNo)
}

func placeEvents(tx *store.Tx, dst []Placed, query string, args ...any) ([]Placed, error) {
	var p Placed
	into := []any{&p.AgentNo, &p.Sequence, &p.Flag}
	err := store.Each(tx, func(row *store.Row) error {
		if err := row.Scan(into...); err != nil {
			return err
		}
		dst = append(dst, p)
		return nil
	}, query, args...)
	tx.CountRows(len(dst))
	return dst, err
}

// selectMembers lists the members of a room by number.
func selectMembers(tx store.Reader, roomNo int64) ([]Member, error) {
	var (
		out []Member
		m   Member
	)
	into := []any{&m.AgentNo, &m.Listening}
	err := store.Each(tx, func(row *store.Row) error {
		if err := row.Scan(into...); err != nil {
			return err
		}
		out = append(out, m)
		return nil
	}, `SELECT room_agent_no, listening FROM room_members WHERE room_no = ? ORDER BY room_agent_no`, roomNo)
	return out, err
}

// itemIs reports whether the item is stored under this id.
func itemIs(tx store.Reader, itemNo int64, id uuid.UUID) (bool, error) {
	n, err := queryNumber(tx, `SELECT 1 FROM room_items WHERE item_no = ? AND id = ?`, itemNo, id)
	return n == 1, err
}

// insertChunks are how many rows one statement inserts, largest first.
var insertChunks = []struct {
	rows  int
	query string
}{{64, sqlInsertRows(64)}, {8, sqlInsertRows(8)}, {1, sqlInsertRows(1)}}

// sqlInsertRows inserts n rows of one item: after what they have in common come agent, number and flag of each. The
// parameters have no numbers: to the driver those are names, which it would look up one by one. OR FAIL spares SQLite the
// copy of each page that it would keep to undo half a statement: an error here ends the whole transaction anyway.
func sqlInsertRows(n int) string {
	return `INSERT OR FAIL INTO room_events (item_no, room_no, kind, queued_at, room_agent_no, sequence, flag, command)
		SELECT ?, ?, ?, ?, column1, column2, column3, NULL FROM (VALUES (?,?,?)` + strings.Repeat(`,(?,?,?)`, n-1) + `)`
}

// insertPlaced queues one event for each of these, whose numbers are the next of their agents.
func insertPlaced(tx *store.Tx, r Row, placed []Placed) error {
	args := make([]any, 0, 4+3*min(len(placed), insertChunks[0].rows))
	for _, chunk := range insertChunks {
		for len(placed) >= chunk.rows {
			args = append(args[:0], r.ItemNo, r.RoomNo, int64(r.Kind), tx.Now().UnixMicro())
			for _, p := range placed[:chunk.rows] {
				args = append(args, p.AgentNo, p.Sequence, p.Flag)
			}
			if _, err := tx.Exec(chunk.query, args...); err != nil {
				return err
			}
			tx.CountRows(chunk.rows - 1)
			placed = placed[chunk.rows:]
		}
	}
	return nil
}

// jsonNumbers is the list as JSON text.
func jsonNumbers(list []int64) string {
	var b strings.Builder
	b.WriteByte('[')
	for i, n := range list {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(strconv.FormatInt(n, 10))
	}
	b.WriteByte(']')
	return b.String()
}

// markDropped raises the marks of the rooms whose events up to the number are about to be dropped.
func markDropped(tx *store.Tx, agentNo, through int64) error {
	_, err := tx.Exec(`INSERT INTO room_dropped (room_agent_no, room_no, dropped_through)
		SELECT room_agent_no, room_no, max(sequence) FROM room_events WHERE room_agent_no = ? AND sequence <= ? GROUP BY room_no
		ON CONFLICT DO UPDATE SET dropped_through = max(dropped_through, excluded.dropped_through)`, agentNo, through)
	return err
}

// deleteEvents removes events up to the number and counts them.
func deleteEvents(tx *store.Tx, agentNo, through int64) (int64, error) {
	res, err := tx.Exec(`DELETE FROM room_events WHERE room_agent_no = ? AND sequence <= ?`, agentNo, through)
	return res.RowsAffected(), err
}

// deleteRoom removes the agent's events and mark of the room and counts the events.
func deleteRoom(tx *store.Tx, agentNo, roomNo int64) (int64, error) {
	if _, err := tx.Exec(`DELETE FROM room_dropped WHERE room_agent_no = ? AND room_no = ?`, agentNo, roomNo); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`DELETE FROM room_events WHERE room_agent_no = ? AND room_no = ?`, agentNo, roomNo)
	return res.RowsAffected(), err
}

func deleteAgent(tx *store.Tx, agentNo int64) error {
	if _, err := tx.Exec(`DELETE FROM room_dropped WHERE room_agent_no = ?`, agentNo); err != nil {
		return err
	}
	_, err := tx.Exec(`DELETE FROM room_events WHERE room_agent_no = ?`, agentNo)
	return err
}

func setNumbers(tx *store.Tx, agentNo, head, floor, holes int64) error {
	_, err := tx.Exec(`UPDATE room_agents SET head = ?, floor = ?, holes = ? WHERE room_agent_no = ?`, head, floor, holes, agentNo)
	return err
}

// retireNumbers remembers the agent's last number under its name: the next agent of that name begins above it.
func retireNumbers(tx *store.Tx, agentNo int64) error {
	head, err := SelectHead(tx, agentNo)
	if err != nil || head == 0 {
		return err
	}
	_, err = tx.Exec(`INSERT INTO room_retired_numbers (name, head) SELECT name, ? FROM room_agents WHERE room_agent_no = ?
		ON CONFLICT DO UPDATE SET head = max(head, excluded.head)`, head, agentNo)
	return err
}

// raiseRetired raises where agents that are yet to be made begin, whatever their names.
func raiseRetired(tx *store.Tx, by int64) error {
	if _, err := tx.Exec(`UPDATE room_retired_numbers SET head = head + ?`, by); err != nil {
		return err
	}
	_, err := tx.Exec(`INSERT INTO room_retired_numbers (name, head) VALUES ('', ?) ON CONFLICT DO NOTHING`, by)
	return err
}

// BeginNumbers numbers a new agent above all that its name was ever issued. One number is left out, so that even the cursor
// of a client that had read everything lies below the new beginning and gets a gap.
func BeginNumbers(tx *store.Tx, agentNo int64, name string) error {
	retired, err := queryNumber(tx, `SELECT coalesce(max(head), 0) FROM room_retired_numbers WHERE name IN (?, '')`, name)
	if err != nil || retired == 0 {
		return err
	}
	return setNumbers(tx, agentNo, retired+1, retired+2, 0)
}
