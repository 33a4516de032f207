package account

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

const selectIdentities = `SELECT i.identity_no, p.id, i.issuer, coalesce(i.subject, ''), i.by_allowlist
	FROM sso_identities i JOIN people p ON p.person_no = i.person_no WHERE `

func scanIdentity(row *store.Row) (id ssoIdentity, err error) {
	err = row.Scan(&id.no, &id.person, &id.issuer, &id.subject, &id.byAllowlist)
	return id, err
}

func identityBySubject(tx store.Reader, issuer, subject string) (ssoIdentity, error) {
	return scanIdentity(tx.QueryRow(selectIdentities+`i.issuer = ? AND i.subject = ?`, issuer, subject))
}

func identityOf(tx store.Reader, personNo int64, issuer string) (ssoIdentity, error) {
	return scanIdentity(tx.QueryRow(selectIdentities+`i.person_no = ? AND i.issuer = ?`, personNo, issuer))
}

func identityByNo(tx store.Reader, no int64) (ssoIdentity, error) {
	return scanIdentity(tx.QueryRow(selectIdentities+`i.identity_no = ?`, no))
}

func admittedByAllowlist(tx store.Reader, personNo int64) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM sso_identities WHERE person_no = ? AND by_allowlist)`, personNo).Scan(&found)
	return found, err
}

func putIdentity(tx *store.Tx, personNo int64, id ssoIdentity) (no int64, err error) {
	err = tx.QueryRow(`INSERT INTO sso_identities (person_no, issuer, subject, by_allowlist) VALUES (?, ?, nullif(?, ''), ?)
		ON CONFLICT (person_no, issuer) DO UPDATE SET subject = excluded.subject, by_allowlist = excluded.by_allowlist
		RETURNING identity_no`, personNo, id.issuer, id.subject, id.byAllowlist).Scan(&no)
	return no, err
}

// deleteIdentities takes their sessions and unfinished sign-ins along.
func deleteIdentities(tx *store.Tx, personNo int64) error {
	_, err := tx.Exec(`DELETE FROM sso_identities WHERE person_no = ?`, personNo)
	return err
}

func deleteSessionsOfIdentity(tx *store.Tx, no int64) error {
	_, err := tx.Exec(`DELETE FROM sign_in_sessions WHERE identity_no = ?`, no)
	return err
}

func confirmSession(tx *store.Tx, id uuid.UUID, at time.Time) error {
	_, err := tx.Exec(`UPDATE sign_in_sessions SET confirmed_at = ? WHERE id = ?`, at, id)
	return err
}
