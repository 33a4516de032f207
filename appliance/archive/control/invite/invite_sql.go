package invite

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

type row struct {
	id           uuid.UUID
	name, madeBy string
}

func insert(tx *store.Tx, r row, hash []byte, expires time.Time) error {
	return tx.Do(`INSERT INTO daemon_invitations (id, code_hash, name, made_by, expires_at) VALUES (?, ?, ?, ?, ?)`,
		r.id, hash, r.name, r.madeBy, expires)
}

// deleteReplaced removes the invitations of the name, and those that have expired. A redeemed one stays until its daemon has
// registered, which may be days later: it shows that the daemon was meant to come to this server.
func deleteReplaced(tx *store.Tx, name string) error {
	return tx.Do(`DELETE FROM daemon_invitations WHERE name <> '' AND name = ? COLLATE NOCASE
		OR expires_at <= ? AND (daemon_id IS NULL OR daemon_id IN (SELECT id FROM daemons))`, name, tx.Now())
}

// EndLinksOf removes the invitations of a user and their keys, so that none works again when the user is enabled again.
func EndLinksOf(tx *store.Tx, person uuid.UUID, personNo int64) error {
	return tx.Do(`DELETE FROM daemon_invitations WHERE made_by = ? OR unhex(made_by, '-') IN (SELECT id FROM api_keys WHERE person_no = ?)`,
		person.String(), personNo)
}

// isOpen is true for an invitation that the daemon ?3 may redeem at the time ?2.
const isOpen = `expires_at > ?2 AND (daemon_id IS NULL OR daemon_id = ?3 AND NOT EXISTS (SELECT 1 FROM daemons WHERE id = ?3))`

// selectOpen returns NotFound unless the daemon may redeem the code.
func selectOpen(tx store.Reader, hash []byte, daemon uuid.UUID) (r row, err error) {
	err = tx.QueryRow(`SELECT id, name, made_by FROM daemon_invitations WHERE code_hash = ?1 AND `+isOpen, hash, tx.Now(), daemon).
		Scan(&r.id, &r.name, &r.madeBy)
	return r, err
}

// selectNamed is selectOpen for the invitation of a name.
func selectNamed(tx store.Reader, name string, daemon uuid.UUID) (r row, err error) {
	err = tx.QueryRow(`SELECT id, name, made_by FROM daemon_invitations WHERE name = ?1 AND `+isOpen, name, tx.Now(), daemon).
		Scan(&r.id, &r.name, &r.madeBy)
	return r, err
}

// selectName returns NotFound for a voucher that is forgotten, or has another database.
func selectName(tx store.Reader, v Voucher) (name string, err error) {
	return store.Scalar[string](tx, `SELECT name FROM daemons WHERE id = ? AND state_epoch = ? AND forgotten_at IS NULL`, v.ClientID, v.StateEpoch)
}

// selectNames lists the names of other daemons, including those that have redeemed a code and are still being set up.
func selectNames(tx store.Reader, self uuid.UUID) ([]string, error) {
	return store.Column[string](tx, `SELECT name FROM daemons WHERE forgotten_at IS NULL AND id <> ?1
		UNION ALL SELECT name FROM daemon_invitations WHERE daemon_id <> ?1 AND expires_at > ?2 AND daemon_id NOT IN (SELECT id FROM daemons)`,
		self, tx.Now())
}

func claim(tx *store.Tx, id uuid.UUID, m Machine) error {
	return tx.Do(`UPDATE daemon_invitations SET daemon_id = ?, name = ? WHERE id = ?`, m.ID, m.Name, id)
}
