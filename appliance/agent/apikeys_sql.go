package agent

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

const selectAPIKeys = `SELECT k.id, k.name, k.prefix, k.role, k.scopes, p.id, k.created_by, k.created_at, k.expires_at,
	k.last_used_at, k.revoked_at, k.key_hash FROM api_keys k LEFT JOIN projects p ON p.project_no = k.project_no`

// apiKeyRow is where a key's columns are scanned to.
type apiKeyRow struct {
	k                      APIKey
	scopes, hash           string
	project                uuid.NullUUID
	expires, used, revoked time.Time
}

func (r *apiKeyRow) dest() []any {
	k := &r.k
	return []any{&k.ID, &k.Name, &k.Prefix, &k.Role, &r.scopes, &r.project, &k.CreatedBy, &k.CreatedAt, &r.expires,
		&r.used, &r.revoked, &r.hash}
}

func (r *apiKeyRow) key() (APIKey, error) {
	r.k.ExpiresAt, r.k.LastUsedAt, r.k.RevokedAt = store.TimeOrNil(r.expires), store.TimeOrNil(r.used), store.TimeOrNil(r.revoked)
	if r.project.Valid {
		r.k.ProjectID = &r.project.UUID
	}
	return r.k, store.FromJSON(r.scopes, &r.k.Scopes)
}

// apiKeyByHash finds a key, whatever its state, with the hash as it is stored.
func apiKeyByHash(tx store.Reader, hash string) (APIKey, string, error) {
	var row apiKeyRow
	if err := tx.QueryRow(selectAPIKeys+` WHERE k.key_hash = ?`, hash).Scan(row.dest()...); err != nil {
		return APIKey{}, "", err
	}
	k, err := row.key()
	return k, row.hash, err
}

// apiKeyByID finds a key, whatever its state.
func apiKeyByID(tx store.Reader, id uuid.UUID) (APIKey, error) {
	var row apiKeyRow
	if err := tx.QueryRow(selectAPIKeys+` WHERE k.id = ?`, id).Scan(row.dest()...); err != nil {
		return APIKey{}, err
	}
	return row.key()
}

// listAPIKeys returns the keys that are not revoked, by name; all of them, or those bound to the project.
func listAPIKeys(tx store.Reader, project *uuid.UUID) ([]APIKey, error) {
	only := uuid.NullUUID{}
	if project != nil {
		only = uuid.NullUUID{UUID: *project, Valid: true}
	}
	return store.List(tx, func(row *store.Row) (APIKey, error) {
		var r apiKeyRow
		if err := row.Scan(r.dest()...); err != nil {
			return APIKey{}, err
		}
		return r.key()
	}, selectAPIKeys+` WHERE k.revoked_at IS NULL AND (?1 IS NULL OR p.id = ?1)
		ORDER BY k.name, k.api_key_no`, only)
}

// apiKeyIDsBetween returns ids of live keys in [from, to], at most limit; of all keys, or those bound to the project.
func apiKeyIDsBetween(tx store.Reader, from, to uuid.UUID, project *uuid.UUID, limit int) ([]uuid.UUID, error) {
	only := uuid.NullUUID{}
	if project != nil {
		only = uuid.NullUUID{UUID: *project, Valid: true}
	}
	return store.Column[uuid.UUID](tx, `SELECT k.id FROM api_keys k LEFT JOIN projects p ON p.project_no = k.project_no
		WHERE k.id BETWEEN ?2 AND ?3 AND k.revoked_at IS NULL AND (?1 IS NULL OR p.id = ?1) ORDER BY k.id LIMIT ?4`,
		only, from, to, limit)
}

// anyAPIKey reports whether a key was ever made.
func anyAPIKey(tx store.Reader) (any bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM api_keys)`).Scan(&any)
	return any, err
}

// insertAPIKey stores a key under the hash of its text.
func insertAPIKey(tx *store.Tx, k APIKey, hash string) error {
	scopes, err := JSONList(k.Scopes)
	if err != nil {
		return err
	}
	var project uuid.NullUUID
	if k.ProjectID != nil {
		project = uuid.NullUUID{UUID: *k.ProjectID, Valid: true}
	}
	_, err = tx.Exec(`INSERT INTO api_keys (id, name, prefix, key_hash, role, scopes, project_no, created_by, created_at,
		expires_at) VALUES (?,?,?,?,?,?,(SELECT project_no FROM projects WHERE id = ?),?,?,?)`,
		k.ID, k.Name, k.Prefix, hash, string(k.Role), scopes, project, k.CreatedBy, k.CreatedAt, store.TimeOrNull(k.ExpiresAt))
	return err
}

// touchAPIKey moves the key's last use to now unless it is after notBefore already.
func touchAPIKey(tx *store.Tx, id uuid.UUID, notBefore time.Time) error {
	_, err := tx.Exec(`UPDATE api_keys SET last_used_at = ? WHERE id = ? AND (last_used_at IS NULL OR last_used_at <= ?)`,
		tx.Now(), id, notBefore)
	return err
}

// revokeAPIKey revokes a live key and reports whether it was live.
func revokeAPIKey(tx *store.Tx, id uuid.UUID) (bool, error) {
	res, err := tx.Exec(`UPDATE api_keys SET revoked_at = ? WHERE id = ? AND revoked_at IS NULL`, tx.Now(), id)
	return res.RowsAffected() > 0, err
}

// apiKeysMadeBy returns the ids of the keys that a key made, whatever their state.
func apiKeysMadeBy(tx *store.Tx, maker uuid.UUID) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM api_keys WHERE created_by = ? ORDER BY api_key_no`, maker.String())
}

// setAPIKeyMaker has a key count as made by the principal.
func setAPIKeyMaker(tx *store.Tx, id uuid.UUID, maker string) error {
	_, err := tx.Exec(`UPDATE api_keys SET created_by = ? WHERE id = ?`, maker, id)
	return err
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
