package media

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

const mediaColumns = `room_media_no, id, room_no, sha256, size, mimetype, filename, sender_kind, sender_no, created_at`

func scanMedia(row *store.Row) (r Record, err error) {
	var digest []byte
	err = row.Scan(&r.No, &r.ID, &r.RoomNo, &digest, &r.Size, &r.Mimetype, &r.Filename, &r.SenderKind, &r.SenderNo, &r.CreatedAt)
	copy(r.Digest[:], digest)
	return r, err
}

// selectRoom is the number of a room that is not deleted; NotFound when there is none.
func selectRoom(tx store.Reader, id uuid.UUID) (no int64, name string, err error) {
	err = tx.QueryRow(`SELECT room_no, name FROM rooms WHERE id = ? AND deleted_at IS NULL`, id).Scan(&no, &name)
	return no, name, err
}

// selectMember reports whether the actor is in the room.
func selectMember(tx store.Reader, roomNo int64, kind room.ActorKind, no int64) (in bool, err error) {
	query := `SELECT EXISTS (SELECT 1 FROM room_members WHERE room_no = ? AND room_agent_no = ?)`
	if kind == room.KindPerson {
		query = room.HasPersonSQL
	} else if kind != room.KindAgent {
		return false, nil
	}
	return store.Scalar[bool](tx, query, roomNo, no)
}

// selectRecord finds a row of the room by its key; NotFound when there is none.
func selectRecord(tx store.Reader, roomNo int64, id uuid.UUID) (Record, error) {
	return scanMedia(tx.QueryRow(`SELECT `+mediaColumns+` FROM room_media WHERE id = ? AND room_no = ?`, id, roomNo))
}

// selectRecords is a page of all files in the order of their numbers.
func selectRecords(tx store.Reader, after int64, limit int) ([]Record, error) {
	return store.All(tx, scanMedia, `SELECT `+mediaColumns+` FROM room_media WHERE room_media_no > ?
		ORDER BY room_media_no LIMIT ?`, after, limit)
}

// mediaSoon is how long after its upload a file is usually named by a message.
const mediaSoon = 2 * time.Minute

// namedSoon reports whether a message made within a few minutes of the file names it; false decides nothing. It looks by ids,
// which begin with their time.
func namedSoon(tx store.Reader, m Record) (named bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_items
		WHERE id >= ? AND id < ? AND +room_no = ? AND instr(attachments, ?) > 0)`,
		idFloor(m.CreatedAt.Add(-time.Second)), idFloor(m.CreatedAt.Add(mediaSoon)), m.RoomNo, m.ID.String())
}

// idFloor is the lowest id made from t on.
func idFloor(t time.Time) uuid.UUID {
	var id uuid.UUID
	ms := t.UnixMilli()
	for i := range 6 {
		id[i] = byte(ms >> (40 - 8*i))
	}
	return id
}

// selectNamed looks for a message that names the row among the room's items after a position; next is where to go on,
// 0 at the end.
func selectNamed(tx store.Reader, m Record, after int64, limit int) (found bool, next int64, err error) {
	err = tx.QueryRow(`SELECT coalesce(max(instr(coalesce(attachments, ''), ?3) > 0), 0), coalesce(max(position), 0) FROM
		(SELECT position, attachments FROM room_items WHERE room_no = ?1 AND position > ?2 ORDER BY position LIMIT ?4)`,
		m.RoomNo, after, m.ID.String(), limit).Scan(&found, &next)
	return found, next, err
}

// hasContent reports whether any row has the digest.
func hasContent(tx store.Reader, digest [32]byte) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_media WHERE sha256 = ?)`, digest[:])
}

// selectDigests is a page of all contents, in order.
func selectDigests(tx store.Reader, after []byte, limit int) ([][]byte, error) {
	return store.Column[[]byte](tx, `SELECT DISTINCT sha256 FROM room_media WHERE sha256 > ? ORDER BY sha256 LIMIT ?`, after, limit)
}

// selectBytes sums the sizes of all contents, each once.
func selectBytes(tx store.Reader) (n int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(sum(size), 0) FROM (SELECT max(size) AS size FROM room_media GROUP BY sha256)`)
}

// insertRecord stores a file.
func insertRecord(tx *store.Tx, m Record) error {
	return tx.Do(`INSERT INTO room_media (id, room_no, sha256, size, mimetype, filename, sender_kind, sender_no, created_at)
		VALUES (?,?,?,?,?,?,?,?,?)`,
		m.ID, m.RoomNo, m.Digest[:], m.Size, m.Mimetype, m.Filename, string(m.SenderKind), m.SenderNo, m.CreatedAt)
}

// deleteRecord removes the row of a file; its bytes are swept later.
func deleteRecord(tx *store.Tx, no int64) error {
	res, err := tx.Exec(`DELETE FROM room_media WHERE room_media_no = ?`, no)
	if err == nil && res.RowsAffected() == 0 {
		err = fault.New(fault.NotFound, "no such file")
	}
	return err
}

func deleteAttachments(tx *store.Tx, itemNo int64) error {
	return tx.Do(`DELETE FROM room_attachments WHERE item_no = ?`, itemNo)
}

func deleteAttachment(tx *store.Tx, itemNo int64, key string) error {
	return tx.Do(`DELETE FROM room_attachments WHERE item_no = ? AND media = ?`, itemNo, key)
}

// deleteUnlessNamed removes the row of a file that no item names.
func deleteUnlessNamed(tx *store.Tx, m Record) error {
	return tx.Do(`DELETE FROM room_media WHERE room_media_no = ? AND NOT EXISTS (SELECT 1 FROM room_attachments WHERE media = ?)`,
		m.No, m.ID.String())
}

func selectClosed(tx store.Reader, roomNo int64, by room.Actor) (closed bool, err error) {
	return store.Scalar[bool](tx, `SELECT NOT `+room.NotClosedSQL+` FROM rooms r WHERE r.room_no = ?`, by.PublicOnly, roomNo)
}
