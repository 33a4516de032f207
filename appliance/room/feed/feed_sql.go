package feed

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// sqlLast is the last number of the run r. That of an open run follows from the end of its room's log.
const sqlLast = `coalesce(r.last_sequence,
	r.sequence - r.position + (SELECT max(position) FROM room_items WHERE room_no = r.room_no))`

// sqlNewest is the number of the newest event of the agent a, 0 for none.
const sqlNewest = `coalesce((SELECT ` + sqlLast + ` FROM room_events r WHERE r.room_agent_no = a.room_agent_no
	ORDER BY r.sequence DESC LIMIT 1), 0)`

// sqlOldestAt is when the oldest event of the agent a was queued.
const sqlOldestAt = `(SELECT queued_at FROM room_events WHERE room_agent_no = a.room_agent_no ORDER BY sequence LIMIT 1)`

// sqlAbove admits the runs r of agent ?1 that reach above number ?2, as one range of the key.
const sqlAbove = `r.room_agent_no = ?1 AND r.sequence >= coalesce(
		(SELECT max(sequence) FROM room_events WHERE room_agent_no = ?1 AND sequence <= ?2), 0)
	AND ` + sqlLast + ` > ?2`

// selectState reads the numbering of an agent. NotFound when there is no such agent.
func selectState(tx store.Reader, agentNo int64) (st State, err error) {
	err = tx.QueryRow(`SELECT a.head, a.floor, a.holes,
			coalesce((SELECT min(sequence) FROM room_events WHERE room_agent_no = a.room_agent_no), 0),
			`+sqlOldestAt+`, `+sqlNewest+`,
			coalesce((SELECT max(dropped_through) FROM room_dropped WHERE room_agent_no = a.room_agent_no), 0)
		FROM room_agents a WHERE a.room_agent_no = ?`, agentNo).
		Scan(&st.Head, &st.Floor, &st.Holes, &st.Oldest, &st.OldestAt, &st.Newest, &st.Dropped)
	return st, err
}

// SelectHead is the last number issued to the agent; 0 when it was deleted.
func SelectHead(tx store.Reader, agentNo int64) (int64, error) {
	return queryNumber(tx, `SELECT max(a.head, `+sqlNewest+`) FROM room_agents a WHERE a.room_agent_no = ?`, agentNo)
}

// selectNth is the number of the agent's nth oldest event, from 1 to what st says is stored.
func selectNth(tx store.Reader, agentNo int64, st State, n int64) (sequence int64, err error) {
	if st.Holes == 0 {
		return st.Oldest + n - 1, nil
	}
	err = store.Each(tx, func(row *store.Row) error {
		var first, last int64
		if err := row.Scan(&first, &last); err != nil {
			return err
		}
		if sequence = first + n - 1; sequence <= last {
			return store.ErrStop
		}
		n -= last - first + 1
		return nil
	}, `SELECT r.sequence, `+sqlLast+` FROM room_events r WHERE r.room_agent_no = ? ORDER BY r.sequence`, agentNo)
	return sequence, err
}

// firstSince is the agent's oldest event that was queued at the time or later, 0 for none.
func firstSince(tx store.Reader, agentNo int64, at time.Time) (int64, error) {
	return queryNumber(tx, `SELECT r.sequence - r.position + (SELECT i.position FROM room_items i WHERE i.room_no = r.room_no
				AND i.position BETWEEN r.position AND r.position + `+sqlLast+` - r.sequence AND i.created_at - i.ahead >= ?2
				ORDER BY i.position LIMIT 1) AS found
		FROM room_events r WHERE r.room_agent_no = ?1 AND found IS NOT NULL ORDER BY r.sequence LIMIT 1`, agentNo, at)
}

// selectLast is the agent's newest event up to the number.
func selectLast(tx store.Reader, agentNo, through int64) (int64, error) {
	return queryNumber(tx, `SELECT min(`+sqlLast+`, ?2) FROM room_events r
		WHERE r.room_agent_no = ?1 AND r.sequence <= ?2 ORDER BY r.sequence DESC LIMIT 1`, agentNo, through)
}

// lastOfRoom is selectLast among the events of one room.
func lastOfRoom(tx store.Reader, agentNo, roomNo, through int64) (int64, error) {
	return queryNumber(tx, `SELECT min(`+sqlLast+`, ?2) FROM room_events r
		WHERE r.room_agent_no = ?1 AND r.sequence <= ?2 AND r.room_no = ?3 ORDER BY r.sequence DESC LIMIT 1`,
		agentNo, through, roomNo)
}

// droppedThrough is the room's mark, 0 for none.
func droppedThrough(tx store.Reader, agentNo, roomNo int64) (int64, error) {
	return queryNumber(tx, `SELECT dropped_through FROM room_dropped WHERE room_agent_no = ? AND room_no = ?`, agentNo, roomNo)
}

// selectMissed counts unaddressed messages of the room above base, up to through.
func selectMissed(tx store.Reader, agentNo, roomNo, base, through int64) (int64, error) {
	return queryNumber(tx, `SELECT coalesce(sum(min(`+sqlLast+`, ?3) - max(r.sequence - 1, ?2)), 0) FROM room_events r
		WHERE `+sqlAbove+` AND r.sequence <= ?3 AND ?2 < ?3 AND r.room_no = ?4 AND r.kind = 1 AND r.flag = 0`,
		agentNo, base, through, roomNo)
}

// queryNumber runs a query for one number, 0 where there is none.
func queryNumber(tx store.Reader, query string, args ...any) (n int64, err error) {
	err = tx.QueryRow(query, args...).Scan(&n)
	return n, store.NoRowIsZero(err)
}

// scanEvent reads the columns of an event.
func scanEvent(row *store.Row) (s Stored, err error) {
	var command *string
	if err := row.Scan(&s.Sequence, &s.ItemNo, &s.RoomNo, &s.Kind, &s.Flag, &command); err != nil {
		return s, err
	}
	if command != nil {
		var c [2]string
		err = store.FromJSON(*command, &c)
		s.Command = &room.Command{Name: c[0], Args: c[1]}
	}
	return s, err
}

// sqlPage takes of an item only what its index has: its time lies behind the body, and a page of large messages
// keeps few of its events. SQLite sorts each run, so no more of one is read than a page takes. A run whose items are gone does
// not vanish: it gives an event of item 0. The plus keeps SQLite from compiling the statement again for each limit.
const sqlPage = `SELECT r.sequence + coalesce(i.position - r.position, 0), coalesce(i.item_no, 0),
		r.room_no, r.kind, r.flag, r.command
	FROM room_events r LEFT JOIN room_items i ON i.room_no = r.room_no
		AND i.position BETWEEN r.position + max(0, ?2 + 1 - r.sequence)
			AND r.position + min(` + sqlLast + ` - r.sequence, max(0, ?2 + 1 - r.sequence) + ?3 - 1)
	WHERE ` + sqlAbove + ` ORDER BY r.sequence, i.position LIMIT +?3`

// selectPage reads events above the number, oldest first.
func selectPage(tx store.Reader, agentNo, after int64, limit int) ([]Stored, error) {
	return store.All(tx, scanEvent, sqlPage, agentNo, after, limit)
}

// findEvent looks for the agent's event of an item above the number.
func findEvent(tx store.Reader, agentNo, itemNo, after int64) (q Queued, found bool, err error) {
	found, err = store.Found(tx.QueryRow(`SELECT sequence, kind, flag, queued_at, kind = 1 AND flag = 1 AND NOT EXISTS
			(SELECT 1 FROM room_handled h WHERE h.room_agent_no = e.room_agent_no AND h.sequence = e.sequence)
		FROM room_events_unrolled e
		WHERE room_agent_no = ? AND item_no = ? AND sequence > ? LIMIT 1`, agentNo, itemNo, after).
		Scan(&q.Sequence, &q.Kind, &q.Flag, &q.At, &q.Unhandled))
	return q, found, err
}

// selectLost lists the rooms the agent is in of which a number above after was dropped: marked so, or stored up to
// cutoff.
func selectLost(tx store.Reader, agentNo, after, cutoff int64) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT rooms.id FROM room_members m JOIN rooms ON rooms.room_no = m.room_no
		WHERE m.room_agent_no = ?1 AND (
			EXISTS (SELECT 1 FROM room_dropped d WHERE d.room_agent_no = ?1 AND d.room_no = m.room_no AND d.dropped_through > ?2)
			OR m.room_no IN (SELECT r.room_no FROM room_events r WHERE `+sqlAbove+` AND r.sequence <= ?3 AND ?2 < ?3))`,
		agentNo, after, cutoff)
}

// selectRoom reads what events tell of a room.
func selectRoom(tx store.Reader, roomNo int64) (w Where, err error) {
	w.Room.No = roomNo
	err = tx.QueryRow(`SELECT id, name, channel_type, `+room.PairingSQL+` FROM rooms r WHERE room_no = ?`, roomNo).
		Scan(&w.Room.ID, &w.Room.Name, &w.Channel, &w.Bridge)
	w.Channel = w.Bridge.ChannelType(w.Channel)
	return w, err
}

// selectOldest lists agents above the number with the time of their oldest event, zero for those without.
func selectOldest(tx store.Reader, after int64, limit int) ([]OldestOf, error) {
	return store.All(tx, func(row *store.Row) (o OldestOf, err error) {
		err = row.Scan(&o.AgentNo, &o.At)
		return o, err
	}, `SELECT a.room_agent_no, `+sqlOldestAt+`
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

// markDropped raises the marks of the rooms whose events up to the number are about to be dropped.
func markDropped(tx *store.Tx, agentNo, through int64) error {
	if err := dropMentions(tx, agentNo, through); err != nil {
		return err
	}
	return tx.Do(`INSERT INTO room_dropped (room_agent_no, room_no, dropped_through)
		SELECT ?1, r.room_no, max(min(`+sqlLast+`, ?2)) FROM room_events r
		WHERE r.room_agent_no = ?1 AND r.sequence <= ?2 GROUP BY r.room_no
		ON CONFLICT DO UPDATE SET dropped_through = max(dropped_through, excluded.dropped_through)`, agentNo, through)
}

// deleteEvents removes events up to the number and counts them. A run that reaches beyond loses its beginning.
func deleteEvents(tx *store.Tx, agentNo, through int64) (int64, error) {
	n, err := queryNumber(tx, `SELECT coalesce(sum(min(`+sqlLast+`, ?2) - r.sequence + 1), 0) FROM room_events r
		WHERE r.room_agent_no = ?1 AND r.sequence <= ?2`, agentNo, through)
	if err != nil {
		return 0, err
	}
	if err := tx.Do(`DELETE FROM room_events AS r
		WHERE r.room_agent_no = ?1 AND r.sequence <= ?2 AND `+sqlLast+` <= ?2`, agentNo, through); err != nil {
		return 0, err
	}
	err = tx.Do(`UPDATE room_events AS r SET sequence = ?2 + 1, (position, item_no, queued_at) =
			(SELECT i.position, i.item_no, i.created_at - i.ahead FROM room_items i
				WHERE i.room_no = r.room_no AND i.position = r.position + ?2 + 1 - r.sequence)
		WHERE r.room_agent_no = ?1 AND r.sequence <= ?2`, agentNo, through)
	return n, err
}

// deleteRoom removes the agent's events and mark of the room and counts the events.
func deleteRoom(tx *store.Tx, agentNo, roomNo int64) (int64, error) {
	n, err := queryNumber(tx, `SELECT coalesce(sum(`+sqlLast+` - r.sequence + 1), 0) FROM room_events r
		WHERE r.room_agent_no = ? AND r.room_no = ?`, agentNo, roomNo)
	if err != nil {
		return 0, err
	}
	if err := tx.Do(`DELETE FROM room_dropped WHERE room_agent_no = ? AND room_no = ?`, agentNo, roomNo); err != nil {
		return 0, err
	}
	err = tx.Do(`DELETE FROM room_events WHERE room_agent_no = ? AND room_no = ?`, agentNo, roomNo)
	return n, err
}

func deleteAgent(tx *store.Tx, agentNo int64) error {
	if err := tx.Do(`DELETE FROM room_dropped WHERE room_agent_no = ?`, agentNo); err != nil {
		return err
	}
	return tx.Do(`DELETE FROM room_events WHERE room_agent_no = ?`, agentNo)
}

func setNumbers(tx *store.Tx, agentNo, head, floor, holes int64) error {
	return tx.Do(`UPDATE room_agents SET head = ?, floor = ?, holes = ? WHERE room_agent_no = ?`, head, floor, holes, agentNo)
}

// retireNumbers remembers the agent's last number under its name: the next agent of that name begins above it.
func retireNumbers(tx *store.Tx, agentNo int64) error {
	head, err := SelectHead(tx, agentNo)
	if err != nil || head == 0 {
		return err
	}
	return tx.Do(`INSERT INTO room_retired_numbers (name, head) SELECT name, ? FROM room_agents WHERE room_agent_no = ?
		ON CONFLICT DO UPDATE SET head = max(head, excluded.head)`, head, agentNo)
}

// raiseRetired raises where agents that are yet to be made begin, whatever their names.
func raiseRetired(tx *store.Tx, by int64) error {
	if err := tx.Do(`UPDATE room_retired_numbers SET head = head + ?`, by); err != nil {
		return err
	}
	return tx.Do(`INSERT INTO room_retired_numbers (name, head) VALUES ('', ?) ON CONFLICT DO NOTHING`, by)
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

func selectLastUnaddressed(tx store.Reader, agentNo, roomNo, beforeItemNo int64) (sequence int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(sequence), 0) FROM room_events_unrolled
		WHERE room_agent_no = ? AND room_no = ? AND item_no < ? AND kind = 1 AND flag = 0`, agentNo, roomNo, beforeItemNo)
}
