package timeline

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// MessagesReadable reports whether a user may read the messages of a room.
func MessagesReadable(tx store.Reader, by room.Actor, roomID uuid.UUID) (readable bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM rooms r WHERE r.id = ? AND r.deleted_at IS NULL AND `+room.MessagesReadableSQL+`)`,
		roomID, by.PublicOnly, by.Admin, by.No)
}

// selectTopic finds a topic's first message. That is the root of its thread, unless it has joined another topic's.
func selectTopic(tx store.Reader, roomNo int64, topic string) (room.Item, error) {
	var id uuid.UUID
	err := tx.QueryRow(`SELECT i.id FROM room_topics t JOIN room_items i ON i.item_no = t.item_no
		WHERE t.room_no = ? AND t.topic = ?`, roomNo, topic).Scan(&id)
	if err != nil {
		return room.Item{}, err
	}
	return item.ByID(tx, id)
}

func insertTopic(tx *store.Tx, first room.Item, topic string) error {
	return tx.Do(`INSERT INTO room_topics (item_no, room_no, topic) VALUES (?, ?, ?)`, first.No, first.RoomNo, topic)
}

func beginsTopic(tx store.Reader, itemNo int64) (begins bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_topics WHERE item_no = ?)`, itemNo)
}

func hasNotificationSince(tx store.Reader, threadNo int64, since time.Time) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_items WHERE thread_root_no = ? AND created_at > ? AND sender_kind = 'platform'
		AND request_id GLOB '`+notificationPrefix+`*')`, threadNo, since)
}

// selectAnswered finds the message of the run in which an agent has posted a reply.
func selectAnswered(tx store.Reader, reply room.Item) (room.Item, error) {
	var id uuid.UUID
	err := tx.QueryRow(`SELECT i.id FROM room_orders u CROSS JOIN room_items i ON i.item_no = u.message_no
		WHERE u.thread_no = ? AND u.room_agent_no = ? AND u.item_no < ? AND u.started_at <= ? ORDER BY u.order_no DESC LIMIT 1`,
		reply.ThreadNo, reply.SenderNo, reply.No, reply.At).Scan(&id)
	if err != nil {
		return room.Item{}, err
	}
	return item.ByID(tx, id)
}

// followsOpenCard reports whether an item's thread has an open proposal from the last sameIncident before it.
func followsOpenCard(tx store.Reader, it room.Item) (follows bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_proposals p INDEXED BY room_proposals_open
		CROSS JOIN room_items c ON c.item_no = p.item_no
		WHERE p.state IN ('pending', 'running') AND c.thread_root_no = ? AND c.item_no < ? AND c.created_at > ?)`,
		it.ThreadNo, it.No, it.At.Add(-sameIncident))
}

// requestsTogether is how long further proposals in a thread count as part of a request that still waits.
const requestsTogether = 10 * time.Minute

// AsksForApproval reports whether an item is the card of a pending question, or of the first pending proposal among those that came
// together in its thread. A card asks on behalf of those that replace it there.
func AsksForApproval(tx store.Reader, it room.Item) (asks bool, err error) {
	if it.SenderKind != room.KindPlatform {
		return false, nil
	}
	return store.Scalar[bool](tx, `SELECT coalesce(min(coalesce(f.item_no, p.item_no)), 0) = ?1
		OR EXISTS (SELECT 1 FROM room_questions WHERE item_no = ?1 AND state = 'pending') FROM room_proposals p INDEXED BY room_proposals_open
		CROSS JOIN room_items c ON c.item_no = p.item_no
		LEFT JOIN room_items f ON f.id = unhex(p.plan ->> 'first', '-') AND f.thread_root_no = c.thread_root_no
		WHERE p.state IN ('pending', 'running') AND p.state = 'pending' AND c.thread_root_no = ?2 AND c.created_at > ?3`,
		it.No, it.ThreadNo, it.At.Add(-requestsTogether))
}

// requestQuiet is how long the cards of one series count as a single request.
const requestQuiet = 6 * time.Hour

// RepeatsRequest reports whether an item is a card that follows another of its series in the same period of requestQuiet. People
// were notified of that one, which leads to this.
func RepeatsRequest(tx store.Reader, it room.Item) (bool, error) {
	if it.SenderKind != room.KindPlatform {
		return false, nil
	}
	var first, previous time.Time
	found, err := store.Found(tx.QueryRow(`SELECT f.created_at, c.created_at FROM room_proposals p
		CROSS JOIN room_items f ON f.id = unhex(p.plan ->> 'series', '-')
		CROSS JOIN room_proposals e ON e.item_no >= f.item_no AND e.item_no < p.item_no
		CROSS JOIN room_items c ON c.item_no = e.item_no
		WHERE p.item_no = ? AND (e.item_no = f.item_no OR e.plan ->> 'series' = p.plan ->> 'series')
		ORDER BY e.item_no DESC LIMIT 1`, it.No).Scan(&first, &previous))
	return found && previous.Sub(first)/requestQuiet == it.At.Sub(first)/requestQuiet, err
}

// deleteTopic makes the next notification about the topic start a new thread.
func deleteTopic(tx *store.Tx, itemNo int64) error {
	return tx.Do(`DELETE FROM room_topics WHERE item_no = ?`, itemNo)
}

// clearCard removes a proposal's copy of what its card quotes. Its ids and state stay, since it may be running.
func clearCard(tx *store.Tx, itemNo int64) error {
	return tx.Do(`UPDATE room_proposals SET plan = json_set(plan, '$.subject', '') WHERE item_no = ?`, itemNo)
}

func selectOutcomeID(tx store.Reader, card room.Item) (id uuid.UUID, err error) {
	return store.Scalar[uuid.UUID](tx, `SELECT id FROM room_items WHERE room_no = ?1 AND sender_kind = 'platform' AND sender_no = 0
		AND request_id > ?2 AND request_id < ?2 || '~' AND deleted_at IS NULL`, card.RoomNo, outcomePrefixOf(card.ID))
}
