package access

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

const selectAPIKeys = `SELECT k.id, k.name, k.prefix, k.role, k.scopes, p.id, k.created_by, k.created_at, k.expires_at,
	k.last_used_at, k.revoked_at, k.key_hash, u.id
	FROM api_keys k LEFT JOIN projects p ON p.project_no = k.project_no LEFT JOIN people u ON u.person_no = k.person_no`

// scanAPIKey returns the hash as it is stored too.
func scanAPIKey(row *store.Row) (k APIKey, hash string, err error) {
	var expires, used, revoked time.Time
	err = row.Scan(&k.ID, &k.Name, &k.Prefix, &k.Role, store.JSON(&k.Scopes), &k.ProjectID, &k.CreatedBy, &k.CreatedAt, &expires,
		&used, &revoked, &hash, &k.PersonID)
	k.ExpiresAt, k.LastUsedAt, k.RevokedAt = store.TimeOrNil(expires), store.TimeOrNil(used), store.TimeOrNil(revoked)
	return k, hash, err
}

// apiKeyByHash finds a key, whatever its state, with the hash as it is stored.
func apiKeyByHash(tx store.Reader, hash string) (APIKey, string, error) {
	return scanAPIKey(tx.QueryRow(selectAPIKeys+` WHERE k.key_hash = ?`, hash))
}

// apiKeyByID finds a key, whatever its state.
func apiKeyByID(tx store.Reader, id uuid.UUID) (APIKey, error) {
	k, _, err := scanAPIKey(tx.QueryRow(selectAPIKeys+` WHERE k.id = ?`, id))
	return k, err
}

// listAPIKeys returns the keys that are revoked, or those that are not, by name.
func listAPIKeys(tx store.Reader, revoked bool) ([]APIKey, error) {
	return store.List(tx, func(row *store.Row) (APIKey, error) {
		k, _, err := scanAPIKey(row)
		return k, err
	}, selectAPIKeys+` WHERE (k.revoked_at IS NOT NULL) = ? ORDER BY k.name, k.api_key_no`, revoked)
}

// anyAPIKey reports whether a key was ever made.
func anyAPIKey(tx store.Reader) (any bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM api_keys)`)
}

// insertAPIKey stores a key under the hash of its text.
func insertAPIKey(tx *store.Tx, k APIKey, hash string) error {
	return tx.Do(`INSERT INTO api_keys (id, name, prefix, key_hash, role, scopes, project_no, created_by, created_at,
		expires_at, person_no)
		VALUES (?,?,?,?,?,?,(SELECT project_no FROM projects WHERE id = ?),?,?,?,(SELECT person_no FROM people WHERE id = ?))`,
		k.ID, k.Name, k.Prefix, hash, string(k.Role), store.JSON(k.Scopes), nullID(k.ProjectID), k.CreatedBy, k.CreatedAt,
		store.TimeOrNull(k.ExpiresAt), k.PersonID)
}

// TouchAPIKey moves the key's last use to now unless it is after notBefore already.
func TouchAPIKey(tx *store.Tx, id uuid.UUID, notBefore time.Time) error {
	return tx.Do(`UPDATE api_keys SET last_used_at = ? WHERE id = ? AND (last_used_at IS NULL OR last_used_at <= ?)`,
		tx.Now(), id, notBefore)
}

// revokeAPIKey revokes a live key and reports whether it was live.
func revokeAPIKey(tx *store.Tx, id uuid.UUID) (bool, error) {
	res, err := tx.Exec(`UPDATE api_keys SET revoked_at = ? WHERE id = ? AND revoked_at IS NULL`, tx.Now(), id)
	return res.RowsAffected() > 0, err
}

// setAPIKeyScopes reports whether the key had other scopes.
func setAPIKeyScopes(tx *store.Tx, id uuid.UUID, scopes []string) (bool, error) {
	res, err := tx.Exec(`UPDATE api_keys SET scopes = ?1 WHERE id = ?2 AND scopes <> ?1`, store.JSON(scopes), id)
	return res.RowsAffected() > 0, err
}

// apiKeysMadeBy returns the ids of the keys that a key made, whatever their state.
func apiKeysMadeBy(tx *store.Tx, maker uuid.UUID) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM api_keys WHERE created_by = ? ORDER BY api_key_no`, maker.String())
}

// setAPIKeyMaker has a key count as made by the principal.
func setAPIKeyMaker(tx *store.Tx, id uuid.UUID, maker string) error {
	return tx.Do(`UPDATE api_keys SET created_by = ? WHERE id = ?`, maker, id)
}

// setRoomKeysMaker has the live registration keys that a key made count as made by the principal, and returns their ids.
func setRoomKeysMaker(tx *store.Tx, from uuid.UUID, maker string) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `UPDATE registration_keys SET created_by = ? WHERE created_by = ? AND revoked_at IS NULL RETURNING id`,
		maker, from.String())
}

// revokeRoomKeysMadeBy revokes the live registration keys that a key made, and returns their ids.
func revokeRoomKeysMadeBy(tx *store.Tx, maker uuid.UUID) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `UPDATE registration_keys SET revoked_at = ? WHERE created_by = ? AND revoked_at IS NULL RETURNING id`,
		tx.Now(), maker.String())
}

// hasKeyLike reports whether a key that is not revoked has the same name, project and user.
func hasKeyLike(tx store.Reader, k APIKey, project int64) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM api_keys k LEFT JOIN people u ON u.person_no = k.person_no
		WHERE k.revoked_at IS NULL AND k.name = ? AND k.project_no IS ? AND u.id IS ?)`,
		k.Name, store.OrNull(project), store.IDOrNull(k.PersonID))
}
