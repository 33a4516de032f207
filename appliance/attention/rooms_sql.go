package attention

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

type roomAgent struct {
	no   int64
	id   uuid.UUID
	name string
}

// selectAgentsWithEvents leaves out passive agents, which are not meant to listen.
func selectAgentsWithEvents(tx store.Reader) ([]roomAgent, error) {
	return store.All(tx, func(row *store.Row) (a roomAgent, err error) {
		err = row.Scan(&a.no, &a.id, &a.name)
		return a, err
	}, `SELECT room_agent_no, id, name FROM room_agents a WHERE connection_model <> 'session_passive'
		AND EXISTS (SELECT 1 FROM room_events e WHERE e.room_agent_no = a.room_agent_no)`)
}

type keptEvent struct {
	sequence, itemNo, roomNo int64
	at                       time.Time
}

const sqlAddressed = `SELECT sequence, item_no, room_no, queued_at FROM room_events_unrolled
WHERE room_agent_no = ? AND kind = 1 AND flag = 1 AND queued_at >= ?`

// selectAddressed returns the kept messages that address the agent, newest first. Retention bounds them.
func selectAddressed(tx store.Reader, agentNo int64, since time.Time) ([]keptEvent, error) {
	events, err := store.All(tx, func(row *store.Row) (e keptEvent, err error) {
		err = row.Scan(&e.sequence, &e.itemNo, &e.roomNo, &e.at)
		return e, err
	}, sqlAddressed, agentNo, since)
	slices.SortFunc(events, func(a, b keptEvent) int { return cmp.Compare(b.sequence, a.sequence) })
	return events, err
}

type message struct {
	id, roomID uuid.UUID
	room       string
}

// selectMessage finds a message that the actor may read: people read only the rooms that they are in.
func selectMessage(tx store.Reader, by room.Actor, itemNo int64) (m message, visible bool, err error) {
	visible, err = store.Found(tx.QueryRow(`SELECT i.id, r.id, r.name FROM room_items i JOIN rooms r ON r.room_no = i.room_no
		WHERE i.item_no = ? AND r.deleted_at IS NULL
		AND `+room.MessagesReadableSQL, itemNo, by.PublicOnly, by.Admin, by.No).
		Scan(&m.id, &m.roomID, &m.room))
	return m, visible, err
}
