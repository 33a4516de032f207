package directory

import (
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

const roomColumns = `r.room_no, r.id, r.name, r.description, r.instructions, r.channel_type, r.chat,
	coalesce(r.owner_no, 0), p.id, coalesce(r.room_group_no, 0), g.id, coalesce(g.name, ''), r.read_visibility,
	r.write_visibility, r.internal_only, r.last_position, r.cast_revision, r.archived_at, r.created_at, r.updated_at, r.turn_limit,
	` + room.PairingSQL

const roomJoins = ` LEFT JOIN people p ON p.person_no = r.owner_no
	LEFT JOIN room_groups g ON g.room_group_no = r.room_group_no`

const fromRooms = ` FROM rooms r` + roomJoins

// scanRoom reads roomColumns, and any columns after them.
func scanRoom(row *store.Row, more ...any) (r room.Room, err error) {
	var archived time.Time
	err = row.Scan(append([]any{&r.No, &r.ID, &r.Name, &r.Description, &r.Instructions, &r.Channel, &r.Chat, &r.OwnerNo, &r.OwnerID,
		&r.GroupNo, &r.GroupID, &r.GroupName, &r.ReadVisibility, &r.WriteVisibility, &r.InternalOnly, &r.LastPosition,
		&r.CastRevision, &archived, &r.CreatedAt, &r.UpdatedAt, &r.TurnLimit, &r.Bridge}, more...)...)
	r.ArchivedAt = store.TimeOrNil(archived)
	return r, err
}

func queryRooms(tx store.Reader, query string, args ...any) ([]room.Room, error) {
	return store.List(tx, func(row *store.Row) (room.Room, error) { return scanRoom(row) }, query, args...)
}

// selectRoom finds a room that is not deleted.
func selectRoom(tx store.Reader, id uuid.UUID) (room.Room, error) {
	return scanRoom(tx.QueryRow(`SELECT `+roomColumns+fromRooms+` WHERE r.id = ? AND r.deleted_at IS NULL`, id))
}

// roomsBetween returns rooms whose ids lie in [from, to], at most limit; with deleted ones when asked to.
func roomsBetween(tx store.Reader, from, to uuid.UUID, deleted bool, limit int) ([]room.Room, error) {
	return queryRooms(tx, `SELECT `+roomColumns+fromRooms+` WHERE r.id BETWEEN ? AND ? AND (? OR r.deleted_at IS NULL)
		ORDER BY r.id LIMIT ?`, from, to, deleted, limit)
}

// roomsNamed returns the rooms of exactly the name, at most limit.
func roomsNamed(tx store.Reader, name string, limit int) ([]room.Room, error) {
	return queryRooms(tx, `SELECT `+roomColumns+fromRooms+` WHERE r.name = ? AND r.deleted_at IS NULL
		ORDER BY r.room_no LIMIT ?`, name, limit)
}

// selectRooms returns rooms by name.
func selectRooms(tx store.Reader, q RoomQuery) ([]room.Room, error) {
	from, where, args := fromRooms, []string{`r.deleted_at IS NULL`}, []any{}
	switch {
	case q.AgentNo != 0:
		from = ` FROM room_members m JOIN rooms r ON r.room_no = m.room_no` + roomJoins
		where, args = append(where, `m.room_agent_no = ?`), append(args, q.AgentNo)
	case q.PersonNo != 0:
		from = ` FROM room_people m JOIN rooms r ON r.room_no = m.room_no` + roomJoins
		where, args = append(where, `m.person_no = ?`), append(args, q.PersonNo)
	default:
		where, args = append(where, room.VisibleSQL), append(args, room.VisibleArgs(q.By)...)
	}
	if q.GroupNo != 0 {
		where, args = append(where, `r.room_group_no = ?`), append(args, q.GroupNo)
	}
	if q.Member != uuid.Nil {
		where = append(where, `r.room_no IN (SELECT i.room_no FROM room_people i JOIN people u ON u.person_no = i.person_no WHERE u.id = ?)`)
		args = append(args, q.Member)
	}
	if !q.IncludeArchived {
		where = append(where, `r.archived_at IS NULL`)
	}
	return queryRooms(tx, `SELECT `+roomColumns+from+` WHERE `+strings.Join(where, ` AND `)+` ORDER BY r.name, r.room_no`, args...)
}

// selectDeleted returns the numbers of rooms that were deleted, at most limit.
func selectDeleted(tx store.Reader, limit int) ([]int64, error) {
	return store.Column[int64](tx, `SELECT room_no FROM rooms WHERE deleted_at IS NOT NULL ORDER BY room_no LIMIT ?`, limit)
}

// insertRoom stores a room and returns its number.
func insertRoom(tx *store.Tx, r room.Room) (int64, error) {
	res, err := tx.Exec(`INSERT INTO rooms (id, name, description, instructions, channel_type, chat, owner_no, room_group_no,
		read_visibility, write_visibility, internal_only, created_at, updated_at) VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?)`,
		r.ID, r.Name, r.Description, r.Instructions, string(r.Channel), r.Chat, store.OrNull(r.OwnerNo), store.OrNull(r.GroupNo),
		string(r.ReadVisibility), string(r.WriteVisibility), r.InternalOnly, r.CreatedAt, r.UpdatedAt)
	return res.LastInsertID(), err
}

// updateRoom stores every changeable field of the room.
func updateRoom(tx *store.Tx, r room.Room) error {
	return tx.Do(`UPDATE rooms SET name = ?, description = ?, instructions = ?, channel_type = ?, room_group_no = ?,
		read_visibility = ?, write_visibility = ?, internal_only = ?, archived_at = ?, updated_at = ?,
		turn_limit = ?, turns_paused = turns_paused AND ? BETWEEN 1 AND turns WHERE room_no = ?`,
		r.Name, r.Description, r.Instructions, string(r.Channel), store.OrNull(r.GroupNo), string(r.ReadVisibility),
		string(r.WriteVisibility), r.InternalOnly, store.TimeOrNull(r.ArchivedAt), r.UpdatedAt, r.TurnLimit, r.TurnLimit, r.No)
}

// deleteRoom removes the pair, members, people, roles, links and uses of references of the room and marks it deleted.
func deleteRoom(tx *store.Tx, roomNo int64) error {
	for _, stmt := range []string{
		`UPDATE bridges SET revision = revision + 1 WHERE bridge_no = (SELECT bridge_no FROM bridge_pairs WHERE room_no = ?)`,
		`DELETE FROM bridge_pairs WHERE room_no = ?`,
		`DELETE FROM room_orders WHERE room_no = ?`,
		`DELETE FROM room_members WHERE room_no = ?`,
		`DELETE FROM room_people WHERE room_no = ?`,
		`DELETE FROM room_roles WHERE room_no = ?`,
		`DELETE FROM room_links WHERE room_no = ?`,
		`DELETE FROM room_links WHERE target_room_no = ?`,
		`DELETE FROM room_reference_uses WHERE room_no = ?`,
	} {
		if err := tx.Do(stmt, roomNo); err != nil {
			return err
		}
	}
	return tx.Do(`UPDATE rooms SET deleted_at = ?, updated_at = ? WHERE room_no = ?`, tx.Now(), tx.Now(), roomNo)
}

// purgeRoom removes at most limit rows of what a deleted room leaves, its log newest first so that threads go before their
// roots, and the room itself at last. done reports that nothing is left.
func purgeRoom(tx *store.Tx, roomNo int64, limit int) (removed int, done bool, err error) {
	for _, stmt := range []string{
		`DELETE FROM room_items WHERE item_no IN
			(SELECT item_no FROM room_items WHERE room_no = ? ORDER BY position DESC LIMIT ?)`,
		`DELETE FROM room_documents WHERE room_document_no IN
			(SELECT room_document_no FROM room_documents WHERE room_no = ? LIMIT ?)`,
		`DELETE FROM room_media WHERE room_media_no IN (SELECT room_media_no FROM room_media WHERE room_no = ? LIMIT ?)`,
	} {
		res, err := tx.Exec(stmt, roomNo, limit-removed)
		if err != nil {
			return removed, false, err
		}
		if removed += int(res.RowsAffected()); removed == limit {
			return removed, false, nil
		}
	}
	res, err := tx.Exec(`DELETE FROM rooms WHERE room_no = ? AND deleted_at IS NOT NULL`, roomNo)
	return removed + int(res.RowsAffected()), true, err
}

const groupColumns = `g.room_group_no, g.id, g.name, g.description, coalesce(g.owner_no, 0), g.created_at, g.color,
	coalesce(g.parent_no, 0)`

func scanGroup(row *store.Row) (g Group, err error) {
	err = row.Scan(&g.No, &g.ID, &g.Name, &g.Description, &g.OwnerNo, &g.CreatedAt, &g.Color, &g.ParentNo)
	return g, err
}

// selectGroup finds a group by id or by name.
func selectGroup(tx store.Reader, idOrName string) (Group, error) {
	if id, err := uuid.Parse(idOrName); err == nil {
		return scanGroup(tx.QueryRow(`SELECT `+groupColumns+` FROM room_groups g WHERE g.id = ?`, id))
	}
	return scanGroup(tx.QueryRow(`SELECT `+groupColumns+` FROM room_groups g WHERE g.name = ?`, idOrName))
}

// selectGroups returns the groups by name.
func selectGroups(tx store.Reader) ([]Group, error) {
	return store.List(tx, scanGroup, `SELECT `+groupColumns+` FROM room_groups g ORDER BY g.name`)
}

// groupDepth counts a group and those above it.
func groupDepth(tx store.Reader, no int64) (n int, err error) {
	return store.Scalar[int](tx, `WITH RECURSIVE up (group_no) AS (SELECT ? UNION SELECT parent_no FROM room_groups, up
		WHERE room_group_no = group_no) SELECT count(group_no) FROM up`, no)
}

// insertGroup stores a group and returns its number.
func insertGroup(tx *store.Tx, g Group) (int64, error) {
	res, err := tx.Exec(`INSERT INTO room_groups (id, name, description, owner_no, created_at, color, parent_no)
		VALUES (?,?,?,?,?,?,?)`, g.ID, g.Name, g.Description, store.OrNull(g.OwnerNo), g.CreatedAt, g.Color, store.OrNull(g.ParentNo))
	return res.LastInsertID(), err
}

func seesRoomNamed(tx store.Reader, by room.Actor, name string) (sees bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM rooms r WHERE `+room.VisibleSQL+` AND r.name = ? AND NOT r.chat AND r.deleted_at IS NULL)`,
		append(room.VisibleArgs(by), name)...)
}
