package account

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// selectSessions finds those that have not expired at ?1 and were used after ?2.
const selectSessions = `SELECT s.id, s.kind, coalesce(p.id, k.id, zeroblob(16)), coalesce(p.name, k.name, 'local'), coalesce(p.email, ''),
	s.token_hash IS NULL, s.source_ip, s.user_agent, s.created_at, s.last_seen_at, s.expires_at, s.since,
	coalesce(s.identity_no, 0), coalesce(i.issuer, ''), coalesce(i.subject, ''), s.confirmed_at
	FROM sign_in_sessions s LEFT JOIN people p ON p.person_no = s.person_no LEFT JOIN api_keys k ON k.api_key_no = s.api_key_no
	LEFT JOIN sso_identities i ON i.identity_no = s.identity_no
	WHERE s.expires_at > ?1 AND s.last_seen_at > ?2 AND `

func (n *Session) dest(since *time.Time) []any {
	return []any{&n.ID, &n.Kind, &n.OwnerID, &n.Name, &n.Email, &n.Gateway, &n.SourceIP, &n.UserAgent, &n.CreatedAt, &n.LastSeenAt,
		&n.ExpiresAt, since, &n.identityNo, &n.issuer, &n.subject, &n.confirmedAt}
}

func sessionByToken(tx store.Reader, hash []byte) (n Session, since time.Time, err error) {
	err = tx.QueryRow(selectSessions+`s.token_hash = ?3`, tx.Now(), tx.Now().Add(-idleAge), hash).Scan(n.dest(&since)...)
	return n, since, err
}

func sessionByID(tx store.Reader, id uuid.UUID) (n Session, err error) {
	err = tx.QueryRow(selectSessions+`s.id = ?3`, tx.Now(), tx.Now().Add(-idleAge), id).Scan(n.dest(new(time.Time))...)
	return n, err
}

func liveSessions(tx store.Reader, owner uuid.UUID) ([]Session, error) {
	return store.List(tx, func(row *store.Row) (n Session, err error) {
		err = row.Scan(n.dest(new(time.Time))...)
		return n, err
	}, selectSessions+`s.since IS p.sessions_after AND k.revoked_at IS NULL AND (?3 IS NULL OR ?3 IN (p.id, k.id))
		ORDER BY s.last_seen_at DESC, s.rowid DESC`, tx.Now(), tx.Now().Add(-idleAge), store.IDOrNull(owner))
}

func insertSession(tx *store.Tx, n Session, hash []byte) error {
	return tx.Do(`INSERT INTO sign_in_sessions (id, kind, token_hash, person_no, since, api_key_no, source_ip, user_agent,
		created_at, last_seen_at, expires_at, identity_no) VALUES (?1, ?2, ?3, (SELECT person_no FROM people WHERE id = ?4),
		(SELECT sessions_after FROM people WHERE id = ?4), (SELECT api_key_no FROM api_keys WHERE id = ?4), ?5, ?6, ?7, ?7, ?8, ?9)`,
		n.ID, string(n.Kind), store.BytesOrNull(hash), n.OwnerID, n.SourceIP, n.UserAgent, tx.Now(), n.ExpiresAt, store.OrNull(n.identityNo))
}

func touchSession(tx *store.Tx, id uuid.UUID, sourceIP string) error {
	return tx.Do(`UPDATE sign_in_sessions SET last_seen_at = ?, source_ip = ? WHERE id = ?`, tx.Now(), sourceIP, id)
}

func extendSession(tx *store.Tx, id uuid.UUID, until time.Time) error {
	return tx.Do(`UPDATE sign_in_sessions SET expires_at = ? WHERE id = ?`, until, id)
}

func deleteSession(tx *store.Tx, id uuid.UUID) error {
	return tx.Do(`DELETE FROM sign_in_sessions WHERE id = ?`, id)
}

func deleteKeySessions(tx *store.Tx) error {
	return tx.Do(`DELETE FROM sign_in_sessions WHERE kind = 'api_key'`)
}

// deleteExpired removes up to limit sessions and as many links.
func deleteExpired(tx *store.Tx, limit int) (int, error) {
	sessions, err := tx.Exec(`DELETE FROM sign_in_sessions WHERE rowid IN
		(SELECT rowid FROM sign_in_sessions WHERE expires_at <= ? OR last_seen_at <= ? LIMIT ?)`, tx.Now(), tx.Now().Add(-idleAge), limit)
	if err != nil {
		return 0, err
	}
	links, err := tx.Exec(`DELETE FROM sign_in_links WHERE rowid IN (SELECT rowid FROM sign_in_links WHERE expires_at <= ? LIMIT ?)`,
		tx.Now(), limit)
	return int(sessions.RowsAffected() + links.RowsAffected()), err
}

func selectStage(tx store.Reader) (st Stage, err error) {
	err = tx.QueryRow(`SELECT NOT EXISTS (SELECT 1 FROM meta WHERE key = ?) AND NOT EXISTS (SELECT 1 FROM people WHERE password_hash IS NOT NULL),
		EXISTS (SELECT 1 FROM memberships m JOIN people p ON p.person_no = m.person_no
			WHERE m.project_no IS NULL AND m.role = 'admin' AND p.disabled_at IS NULL
			AND (p.password_hash IS NOT NULL OR EXISTS (SELECT 1 FROM sso_identities i WHERE i.person_no = p.person_no)))`, metaSignedIn).
		Scan(&st.Untouched, &st.HasAdmin)
	return st, err
}
