package directory

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

const roleColumns = `room_role_no, room_no, name, exclusive, instructions, created_at, updated_at`

func scanRole(row *store.Row) (r room.RoleDef, err error) {
	err = row.Scan(&r.No, &r.RoomNo, &r.Name, &r.Exclusive, &r.Instructions, &r.CreatedAt, &r.UpdatedAt)
	return r, err
}

// selectRole finds a role by name, case aside.
func selectRole(tx store.Reader, roomNo int64, name string) (room.RoleDef, error) {
	return scanRole(tx.QueryRow(`SELECT `+roleColumns+` FROM room_roles WHERE room_no = ? AND name = ?`, roomNo, name))
}

// selectRoles returns the roles of the room by name.
func selectRoles(tx store.Reader, roomNo int64) ([]room.RoleDef, error) {
	return store.List(tx, scanRole, `SELECT `+roleColumns+` FROM room_roles WHERE room_no = ? ORDER BY name`, roomNo)
}

// insertRoleRow stores a role.
func insertRoleRow(tx *store.Tx, r room.RoleDef) error {
	return tx.Do(`INSERT INTO room_roles (room_no, name, exclusive, instructions, created_at, updated_at)
		VALUES (?,?,?,?,?,?)`, r.RoomNo, r.Name, r.Exclusive, r.Instructions, r.CreatedAt, r.UpdatedAt)
}

// updateRole stores every changeable field of the role.
func updateRole(tx *store.Tx, r room.RoleDef) error {
	return tx.Do(`UPDATE room_roles SET name = ?, exclusive = ?, instructions = ?, updated_at = ? WHERE room_role_no = ?`,
		r.Name, r.Exclusive, r.Instructions, r.UpdatedAt, r.No)
}

// deleteRole removes a role.
func deleteRole(tx *store.Tx, roleNo int64) error {
	return tx.Do(`DELETE FROM room_roles WHERE room_role_no = ?`, roleNo)
}

// selectLinks returns the links from the room by the target's name, without those to deleted rooms.
func selectLinks(tx store.Reader, roomNo int64) ([]Link, error) {
	return store.List(tx, func(row *store.Row) (l Link, err error) {
		l.Target, err = scanRoom(row, &l.Room.No, &l.Room.ID, &l.Room.Name, &l.Label, &l.CreatedAt)
		return l, err
	}, `SELECT `+roomColumns+`, s.room_no, s.id, s.name, l.label, l.created_at
		FROM room_links l JOIN rooms s ON s.room_no = l.room_no JOIN rooms r ON r.room_no = l.target_room_no`+roomJoins+`
		WHERE l.room_no = ? AND r.deleted_at IS NULL ORDER BY r.name, r.room_no`, roomNo)
}

// upsertLink stores a link or its new label.
func upsertLink(tx *store.Tx, roomNo, targetNo int64, label string) error {
	return tx.Do(`INSERT INTO room_links (room_no, target_room_no, label, created_at) VALUES (?,?,?,?)
		ON CONFLICT (room_no, target_room_no) DO UPDATE SET label = excluded.label`, roomNo, targetNo, label, tx.Now())
}

// deleteLink removes a link and reports whether there was one.
func deleteLink(tx *store.Tx, roomNo, targetNo int64) (bool, error) {
	res, err := tx.Exec(`DELETE FROM room_links WHERE room_no = ? AND target_room_no = ?`, roomNo, targetNo)
	return res.RowsAffected() > 0, err
}

const referenceColumns = `f.room_reference_no, f.id, f.type, f.name, f.description, f.instructions, f.value,
	coalesce(f.owner_no, 0), f.read_visibility, f.write_visibility, f.created_at, f.updated_at`

func scanReference(row *store.Row) (f Reference, err error) {
	err = row.Scan(&f.No, &f.ID, &f.Type, &f.Name, &f.Description, &f.Instructions, &f.Value, &f.OwnerNo, &f.ReadVisibility,
		&f.WriteVisibility, &f.CreatedAt, &f.UpdatedAt)
	return f, err
}

// selectReference finds a reference.
func selectReference(tx store.Reader, id uuid.UUID) (Reference, error) {
	return scanReference(tx.QueryRow(`SELECT `+referenceColumns+` FROM room_references f WHERE f.id = ?`, id))
}

// selectReferences returns references by name: those that the actor may read, or those attached to the room when roomNo is
// not 0.
func selectReferences(tx store.Reader, roomNo int64, by room.Actor) ([]Reference, error) {
	return store.List(tx, scanReference, `SELECT `+referenceColumns+` FROM room_references f
		WHERE CASE WHEN ?1 <> 0 THEN EXISTS (SELECT 1 FROM room_reference_uses u
				WHERE u.room_no = ?1 AND u.room_reference_no = f.room_reference_no)
			ELSE ?2 OR f.read_visibility = 'public' OR f.owner_no = ?3 END
		ORDER BY f.name, f.room_reference_no`, roomNo, by.Admin, by.OwnerNo)
}

// insertReference stores a reference and returns its number.
func insertReference(tx *store.Tx, f Reference) (int64, error) {
	res, err := tx.Exec(`INSERT INTO room_references (id, type, name, description, instructions, value, owner_no,
		read_visibility, write_visibility, created_at, updated_at) VALUES (?,?,?,?,?,?,?,?,?,?,?)`,
		f.ID, f.Type, f.Name, f.Description, f.Instructions, f.Value, store.OrNull(f.OwnerNo), string(f.ReadVisibility),
		string(f.WriteVisibility), f.CreatedAt, f.UpdatedAt)
	return res.LastInsertID(), err
}

// attachReference attaches a reference; twice is once.
func attachReference(tx *store.Tx, roomNo, referenceNo int64) error {
	return tx.Do(`INSERT INTO room_reference_uses (room_no, room_reference_no) VALUES (?,?) ON CONFLICT DO NOTHING`,
		roomNo, referenceNo)
}

const documentColumns = `d.room_document_no, d.id, r.room_no, r.id, r.name, d.name, d.description, d.instructions, d.scope,
	length(CAST(d.content AS BLOB)), d.created_by, d.created_at, d.updated_at`

const fromDocuments = ` FROM room_documents d JOIN rooms r ON r.room_no = d.room_no`

func scanDocument(row *store.Row) (d Document, err error) {
	err = row.Scan(&d.No, &d.ID, &d.Room.No, &d.Room.ID, &d.Room.Name, &d.Name, &d.Description, &d.Instructions, &d.Scope, &d.Size,
		&d.CreatedBy, &d.CreatedAt, &d.UpdatedAt, &d.Content)
	return d, err
}

// selectDocument finds a document.
func selectDocument(tx store.Reader, id uuid.UUID) (Document, error) {
	return scanDocument(tx.QueryRow(`SELECT `+documentColumns+`, d.content`+fromDocuments+
		` WHERE d.id = ? AND r.deleted_at IS NULL`, id))
}

// selectDocuments returns the documents of the room without their content, oldest first.
func selectDocuments(tx store.Reader, roomNo int64) ([]Document, error) {
	return store.List(tx, scanDocument, `SELECT `+documentColumns+`, ''`+fromDocuments+` WHERE d.room_no = ?
		ORDER BY d.room_document_no`, roomNo)
}

// countDocuments counts the documents of the room.
func countDocuments(tx store.Reader, roomNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM room_documents WHERE room_no = ?`, roomNo)
}

// insertDocument stores a document.
func insertDocument(tx *store.Tx, d Document) error {
	return tx.Do(`INSERT INTO room_documents (id, room_no, name, description, instructions, scope, content, created_by,
		created_at, updated_at) VALUES (?,?,?,?,?,?,?,?,?,?)`,
		d.ID, d.Room.No, d.Name, d.Description, d.Instructions, string(d.Scope), d.Content,
		store.IDOrNull(d.CreatedBy), d.CreatedAt, d.UpdatedAt)
}

// updateDocument stores the texts of the document.
func updateDocument(tx *store.Tx, d Document) error {
	return tx.Do(`UPDATE room_documents SET name = ?, description = ?, instructions = ?, content = ?, updated_at = ?
		WHERE room_document_no = ?`, d.Name, d.Description, d.Instructions, d.Content, d.UpdatedAt, d.No)
}

// deleteDocument removes a document.
func deleteDocument(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM room_documents WHERE room_document_no = ?`, no)
}
