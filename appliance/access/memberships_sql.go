package access

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// personRow is what rights need to know of a person. The rooms plane keeps people.
type personRow struct {
	no                                      int64
	name                                    string
	builtIn, roomAdmin, roomGuest, disabled bool
}

func personByID(tx store.Reader, id uuid.UUID) (p personRow, err error) {
	err = tx.QueryRow(`SELECT person_no, name, kind <> 'person', role = 'admin', guest, disabled_at IS NOT NULL FROM people WHERE id = ?`, id).
		Scan(&p.no, &p.name, &p.builtIn, &p.roomAdmin, &p.roomGuest, &p.disabled)
	return p, err
}

// principalName is nil unless the id is that of a person or an API key.
func principalName(tx store.Reader, id string) (name *string, err error) {
	return store.Scalar[*string](tx, `SELECT coalesce((SELECT name FROM people WHERE id = unhex(?1, '-')),
		(SELECT name FROM api_keys WHERE id = unhex(?1, '-')))`, id)
}

const selectMemberships = `SELECT m.membership_no, coalesce(m.project_no, 0), u.id, u.name, u.email, u.disabled_at IS NOT NULL,
	p.id, p.slug, m.role, m.created_at, m.updated_at, m.source
	FROM memberships m JOIN people u ON u.person_no = m.person_no LEFT JOIN projects p ON p.project_no = m.project_no`

func scanMembership(row *store.Row) (m Membership, err error) {
	err = row.Scan(&m.no, &m.projectNo, &m.PersonID, &m.Name, &m.Email, &m.Disabled, &m.ProjectID, &m.ProjectSlug, &m.Role,
		&m.CreatedAt, &m.UpdatedAt, &m.source)
	return m, err
}

func nullID(id *uuid.UUID) uuid.NullUUID {
	return uuid.NullUUID{UUID: optional.Value(id), Valid: id != nil}
}

func membershipsOf(tx store.Reader, person uuid.UUID) ([]Membership, error) {
	return store.List(tx, scanMembership, selectMemberships+` WHERE u.id = ?`, person)
}

func membershipIn(tx store.Reader, person uuid.UUID, project *uuid.UUID) (Membership, error) {
	return scanMembership(tx.QueryRow(selectMemberships+` WHERE u.id = ? AND p.id IS ?`, person, nullID(project)))
}

func listMemberships(tx store.Reader, project *uuid.UUID) ([]Membership, error) {
	return store.List(tx, scanMembership, selectMemberships+` WHERE ?1 IS NULL OR p.id IS NULL OR p.id = ?1
		ORDER BY u.name COLLATE NOCASE, u.person_no, p.slug`, nullID(project))
}

// anotherAdmin reports whether another membership makes a person who is not disabled an admin of all projects.
func anotherAdmin(tx store.Reader, except int64) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM memberships m JOIN people u ON u.person_no = m.person_no
		WHERE m.project_no IS NULL AND m.role = 'admin' AND u.disabled_at IS NULL AND m.membership_no <> ?)`, except)
}

func insertMembership(tx *store.Tx, personNo, projectNo int64, role Role, source string) error {
	return tx.Do(`INSERT INTO memberships (person_no, project_no, role, created_at, updated_at, source) VALUES (?,?,?,?,?,?)`,
		personNo, store.OrNull(projectNo), string(role), tx.Now(), tx.Now(), source)
}

func setMembershipRole(tx *store.Tx, no int64, role Role, source string) error {
	return tx.Do(`UPDATE memberships SET role = ?, source = ?, updated_at = ? WHERE membership_no = ?`, string(role), source, tx.Now(), no)
}

func deleteMembership(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM memberships WHERE membership_no = ?`, no)
}
