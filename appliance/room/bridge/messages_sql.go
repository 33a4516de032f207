package bridge

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

// message is an outside message that the bridge has sent or handled.
type message struct {
	id, rootID          string
	itemNo, threadNo    int64 // 0: not relayed
	itemID              uuid.NullUUID
	part                int
	authorID            string // "": the bridge
	history, deleted    bool
	editedAt, createdAt time.Time
	orderID             uuid.UUID // of a status message, which has no item
	statusDigest        string    // of its text; "": unknown
}

// editPart marks the record of an edit. It has no item, its rootID is the edited message, and its createdAt is when it was last applied.
const editPart = -1

// A channel may have been paired with another room before, whose items must stay out of reach.
const (
	messageColumns = `SELECT m.external_id, m.root_id, coalesce(i.item_no, 0), m.thread_no, i.id, m.part, m.author_id, m.is_history,
		m.is_deleted, m.edited_at, m.created_at, m.order_id, m.status_digest FROM bridge_messages m `
	ofPair = ` LEFT JOIN room_items i ON i.item_no = m.item_no AND i.room_no = ? WHERE m.bridge_no = ? AND m.channel_id = ? AND `
)

func scanMessage(row *store.Row) (m message, err error) {
	err = row.Scan(&m.id, &m.rootID, &m.itemNo, &m.threadNo, &m.itemID, &m.part, &m.authorID, &m.history, &m.deleted, &m.editedAt, &m.createdAt,
		&m.orderID, &m.statusDigest)
	return m, err
}

// queryMessage returns the zero message if there is none.
func queryMessage(tx store.Reader, p Pair, rest string, arg any) (message, error) {
	m, err := scanMessage(tx.QueryRow(messageColumns+rest, p.Room.No, p.bridgeNo, p.Channel.ID, arg))
	return m, store.NoRowIsZero(err)
}

func selectMessage(tx store.Reader, p Pair, id string) (message, error) {
	return queryMessage(tx, p, ofPair+`m.external_id = ?`, id)
}

// selectInOutsideThread finds any relayed message of a thread in the channel.
func selectInOutsideThread(tx store.Reader, p Pair, rootID string) (message, error) {
	return queryMessage(tx, p, `INDEXED BY bridge_messages_root`+ofPair+`m.root_id = ? AND i.item_no IS NOT NULL LIMIT 1`, rootID)
}

// selectLastInThread finds where a thread of the room was last continued in the channel.
func selectLastInThread(tx store.Reader, p Pair, threadNo int64) (message, error) {
	return queryMessage(tx, p, `INDEXED BY bridge_messages_thread`+ofPair+`m.thread_no = ? AND NOT m.is_deleted
		ORDER BY m.item_no DESC, m.part LIMIT 1`, threadNo)
}

func selectCopies(tx store.Reader, p Pair, itemNo int64) ([]message, error) {
	return store.All(tx, scanMessage, messageColumns+`INDEXED BY bridge_messages_item`+ofPair+`m.item_no = ? ORDER BY m.author_id, m.part`,
		p.Room.No, p.bridgeNo, p.Channel.ID, itemNo)
}

// selectOriginal finds the message from which an item came. It is the zero message unless the item was written in the channel.
func selectOriginal(tx store.Reader, p Pair, itemNo int64) (message, error) {
	return queryMessage(tx, p, `INDEXED BY bridge_messages_item`+ofPair+`m.item_no = ? AND m.author_id <> ''
		ORDER BY m.author_id, m.part LIMIT 1`, itemNo)
}

// isInFormerChannel reports whether an item has a copy in a channel that its room is not paired with.
func isInFormerChannel(tx store.Reader, it room.Item) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM bridge_messages m INDEXED BY bridge_messages_item WHERE m.item_no = ? AND NOT m.is_deleted
		AND NOT EXISTS (SELECT 1 FROM bridge_pairs p WHERE p.room_no = ? AND p.bridge_no = m.bridge_no AND p.channel_id = m.channel_id))`,
		it.No, it.RoomNo)
}

// selectRecent lists the channel's messages that the room still has, newest first.
func selectRecent(tx store.Reader, p Pair, limit int) ([]chat.Copy, error) {
	scan := func(row *store.Row) (c chat.Copy, err error) {
		err = row.Scan(&c.ID, &c.ThreadID, &c.AuthorID)
		return c, err
	}
	return store.All(tx, scan, `SELECT m.external_id, iif(m.root_id = m.external_id, '', m.root_id), m.author_id
		FROM room_items i CROSS JOIN bridge_messages m INDEXED BY bridge_messages_item USING (item_no)
		WHERE i.room_no = ? AND m.bridge_no = ? AND m.channel_id = ? AND NOT m.is_deleted ORDER BY i.position DESC LIMIT ?`,
		p.Room.No, p.bridgeNo, p.Channel.ID, limit)
}

func putMessage(tx *store.Tx, p Pair, m message) error {
	return tx.Do(`INSERT INTO bridge_messages (bridge_no, channel_id, external_id, root_id, item_no, thread_no, part, author_id,
		is_history, is_deleted, edited_at, created_at, order_id, status_digest) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT DO UPDATE SET is_deleted = max(is_deleted, excluded.is_deleted), edited_at = excluded.edited_at,
			created_at = iif(part < 0, excluded.created_at, created_at), status_digest = excluded.status_digest`,
		p.bridgeNo, p.Channel.ID, m.id, m.rootID, store.OrNull(m.itemNo), m.threadNo, m.part, m.authorID, m.history, m.deleted, m.editedAt, tx.Now(),
		store.IDOrNull(m.orderID), m.statusDigest)
}

const entryColumns = `SELECT o.entry_no, o.key, o.action, coalesce(o.item_no, 0), i.id, o.part, o.advice, o.root_id, o.first_attempt_at,
	o.rejection, o.created_at, o.order_id FROM bridge_outbox o LEFT JOIN room_items i USING (item_no) `

func scanEntry(row *store.Row) (e entry, err error) {
	err = row.Scan(&e.no, &e.key, &e.action, &e.itemNo, &e.itemID, &e.part, &e.advice, &e.rootID, &e.firstAttempt, &e.rejection, &e.createdAt,
		&e.orderID)
	return e, err
}

// selectNextEntry lets all else go before a status. Of those, it takes only the entries up to a number.
func selectNextEntry(tx store.Reader, pairNo, dueStatusNo int64) (entry, error) {
	const waiting = entryColumns + `WHERE o.pair_no = ? AND o.rejection = '' AND `
	e, err := scanEntry(tx.QueryRow(waiting+`o.action <> 'status' ORDER BY o.entry_no LIMIT 1`, pairNo))
	if !fault.Is(err, fault.NotFound) {
		return e, err
	}
	return scanEntry(tx.QueryRow(waiting+`o.entry_no <= ? ORDER BY o.entry_no LIMIT 1`, pairNo, dueStatusNo))
}

func selectEntries(tx store.Reader, itemNo int64) ([]entry, error) {
	return store.All(tx, scanEntry, entryColumns+`WHERE o.item_no = ? ORDER BY o.entry_no`, itemNo)
}

func countAhead(tx store.Reader, pairNo, entryNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM bridge_outbox WHERE pair_no = ? AND rejection = '' AND action <> 'status' AND entry_no < ?`,
		pairNo, entryNo)
}

func insertEntry(tx *store.Tx, pairNo int64, e entry) error {
	return tx.Do(`INSERT INTO bridge_outbox (pair_no, key, action, item_no, part, advice, root_id, created_at, first_attempt_at, order_id)
		SELECT pair_no, ?2, ?3, ?4, ?5, ?6, ?7, ?8, iif(?9 AND doubt_until > ?8, doubt_since, NULL), ?10 FROM bridge_pairs WHERE pair_no = ?1`,
		pairNo, e.key, string(e.action), store.OrNull(e.itemNo), e.part, e.advice, e.rootID, tx.Now(), e.repeatable, store.IDOrNull(e.orderID))
}

func setFirstAttempt(tx *store.Tx, entryNo int64, at time.Time) error {
	return tx.Do(`UPDATE bridge_outbox SET first_attempt_at = ? WHERE entry_no = ?`, at, entryNo)
}

func rejectEntry(tx *store.Tx, entryNo int64, reason string) error {
	return tx.Do(`UPDATE bridge_outbox SET rejection = ? WHERE entry_no = ?`, reason, entryNo)
}

func deleteEntry(tx *store.Tx, entryNo int64) error {
	return tx.Do(`DELETE FROM bridge_outbox WHERE entry_no = ?`, entryNo)
}

// deleteUnsent removes those entries of an item that cannot have arrived. With action "" it removes all kinds.
func deleteUnsent(tx *store.Tx, itemNo int64, a action) error {
	return tx.Do(`DELETE FROM bridge_outbox WHERE item_no = ? AND ? IN ('', action) AND (first_attempt_at IS NULL OR rejection <> '')`,
		itemNo, string(a))
}
