package account

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// queryLinks finds links that have not expired and lead to no archived project.
func queryLinks(tx store.Reader, where string, args ...any) ([]Link, error) {
	return store.List(tx, func(row *store.Row) (l Link, err error) {
		err = row.Scan(&l.ID, &l.Purpose, &l.Email, &l.since, &l.DropsFactor, &l.Role, &l.projectNo, &l.ProjectID, &l.Project, &l.MadeBy,
			&l.CreatedAt, &l.ExpiresAt, &l.RoomID, &l.Guest, &l.identityNo)
		return l, err
	}, `SELECT l.id, l.purpose, l.email, l.since, l.drops_factor, l.role, coalesce(l.project_no, 0), p.id, coalesce(p.slug, ''), l.made_by,
		l.created_at, l.expires_at, l.room_id, l.guest, coalesce(l.identity_no, 0)
		FROM sign_in_links l LEFT JOIN projects p ON p.project_no = l.project_no
		WHERE l.expires_at > ? AND coalesce(p.is_active, 1) AND `+where, append([]any{tx.Now()}, args...)...)
}

func oneLink(found []Link, err error) (Link, error) {
	if err != nil {
		return Link{}, err
	}
	if len(found) == 0 {
		return Link{}, fault.New(fault.NotFound, "link not found")
	}
	return found[0], nil
}

func linkByCode(tx store.Reader, hash []byte) (Link, error) {
	return oneLink(queryLinks(tx, `l.code_hash = ?`, hash))
}

func invitationByID(tx store.Reader, id uuid.UUID) (Link, error) {
	return oneLink(queryLinks(tx, `l.purpose = 'invitation' AND l.id = ?`, id))
}

func openInvitations(tx store.Reader) ([]Link, error) {
	return queryLinks(tx, `l.purpose = 'invitation' ORDER BY l.rowid DESC`)
}

func countPasswordLinks(tx store.Reader, email string) (int, error) {
	found, err := queryLinks(tx, `l.purpose = 'password' AND l.email = ?`, email)
	return len(found), err
}

func insertLink(tx *store.Tx, l Link, hash []byte) error {
	return tx.Do(`INSERT INTO sign_in_links (id, purpose, code_hash, email, since, drops_factor, role, project_no, made_by, created_at,
		expires_at, room_id, guest, identity_no)
		VALUES (?1, ?2, ?3, ?4, (SELECT sessions_after FROM people WHERE email = ?4), ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13)`,
		l.ID, string(l.Purpose), hash, l.Email, l.DropsFactor, string(l.Role), store.OrNull(l.projectNo), l.MadeBy, l.CreatedAt, l.ExpiresAt,
		store.IDOrNull(l.RoomID), l.Guest, store.OrNull(l.identityNo))
}

func deleteLink(tx *store.Tx, id uuid.UUID) error {
	return tx.Do(`DELETE FROM sign_in_links WHERE id = ?`, id)
}

func readdressLinks(tx *store.Tx, from, to string) error {
	return tx.Do(`UPDATE sign_in_links SET email = ? WHERE email = ?`, to, from)
}

func deleteAllLinks(tx *store.Tx) error {
	return tx.Do(`DELETE FROM sign_in_links`)
}

// EndLinksOf removes the links that a person or their keys have made. Call it when the person is disabled: the links would
// else be listed nowhere, and work again once the person is enabled.
func EndLinksOf(tx *store.Tx, p room.Person) error {
	return tx.Do(`DELETE FROM sign_in_links WHERE made_by = ? OR unhex(made_by, '-') IN (SELECT id FROM api_keys WHERE person_no = ?)`,
		p.ID.String(), p.No)
}

// deleteLinksLike removes the links of the same purpose, address, project and room.
func deleteLinksLike(tx *store.Tx, l Link) error {
	return tx.Do(`DELETE FROM sign_in_links WHERE purpose = ? AND email = ? AND project_no IS ? AND room_id IS ?`,
		string(l.Purpose), l.Email, store.OrNull(l.projectNo), store.IDOrNull(l.RoomID))
}

func activeProject(tx store.Reader, id uuid.UUID) (no int64, slug string, err error) {
	err = tx.QueryRow(`SELECT project_no, slug FROM projects WHERE id = ? AND is_active`, id).Scan(&no, &slug)
	return no, slug, err
}

func mailChannels(tx store.Reader) ([]mailChannel, error) {
	return store.List(tx, func(row *store.Row) (c mailChannel, err error) {
		err = row.Scan(&c.projectNo, &c.id, &c.setBy)
		return c, err
	}, `SELECT c.project_no, c.id, c.settings_by FROM notification_channels c JOIN projects p ON p.project_no = c.project_no
		WHERE c.kind = 'email' AND c.is_enabled AND p.is_active ORDER BY c.channel_no`)
}
