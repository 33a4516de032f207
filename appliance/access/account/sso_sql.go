package account

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

const selectIdentities = `SELECT i.identity_no, p.id, i.issuer, coalesce(i.subject, ''), i.by_allowlist, i.by_domain
	FROM sso_identities i JOIN people p ON p.person_no = i.person_no WHERE `

func scanIdentity(row *store.Row) (id ssoIdentity, err error) {
	err = row.Scan(&id.no, &id.person, &id.issuer, &id.subject, &id.byAllowlist, &id.byDomain)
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
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM sso_identities WHERE person_no = ? AND by_allowlist)`, personNo)
}

func putIdentity(tx *store.Tx, personNo int64, id ssoIdentity) (no int64, err error) {
	return store.Scalar[int64](tx, `INSERT INTO sso_identities (person_no, issuer, subject, by_allowlist, linked_at) VALUES (?, ?, nullif(?, ''), ?, ?)
		ON CONFLICT (person_no, issuer) DO UPDATE SET subject = excluded.subject, by_allowlist = excluded.by_allowlist,
			linked_at = iif(subject IS excluded.subject, linked_at, excluded.linked_at)
		RETURNING identity_no`, personNo, id.issuer, id.subject, id.byAllowlist, tx.Now())
}

// deleteIdentities takes their sessions and unfinished sign-ins along.
func deleteIdentities(tx *store.Tx, personNo int64) error {
	return tx.Do(`DELETE FROM sso_identities WHERE person_no = ?`, personNo)
}

func deleteSessionsOfIdentity(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM sign_in_sessions WHERE identity_no = ?`, no)
}

func confirmSession(tx *store.Tx, id uuid.UUID, at time.Time) error {
	return tx.Do(`UPDATE sign_in_sessions SET confirmed_at = ? WHERE id = ?`, at, id)
}

func confirmIdentity(tx *store.Tx, no int64, byDomain bool) error {
	return tx.Do(`UPDATE sso_identities SET confirmed_at = ?, by_domain = ? WHERE identity_no = ?`, tx.Now(), byDomain, no)
}

// longestUnconfirmed finds an active user of the two issuers who was last confirmed, linked or enabled before a time. It skips
// the only admin of all projects who can sign in.
func longestUnconfirmed(tx store.Reader, oidc, proxy string, passwords bool, before time.Time) (room.Person, error) {
	var id uuid.UUID
	err := tx.QueryRow(`WITH linked AS (SELECT person_no, max(max(linked_at, coalesce(confirmed_at, 0))) AS at FROM sso_identities
			WHERE issuer IN (?1, ?2) AND subject IS NOT NULL GROUP BY person_no),
		admins AS (SELECT person_no FROM memberships m JOIN people p USING (person_no)
			WHERE m.project_no IS NULL AND m.role = 'admin' AND p.disabled_at IS NULL
			AND (?3 AND p.password_hash IS NOT NULL OR person_no IN (SELECT person_no FROM linked)))
		SELECT p.id FROM linked JOIN people p USING (person_no)
		WHERE p.disabled_at IS NULL AND max(at, coalesce(p.enabled_at, 0)) < ?4
			AND (person_no NOT IN admins OR (SELECT count(*) FROM admins) > 1)
		ORDER BY at, person_no LIMIT 1`, oidc, proxy, passwords, before).Scan(&id)
	if err != nil {
		return room.Person{}, err
	}
	return identity.PersonByID(tx, id)
}

func openFactorSetup(tx *store.Tx, personNo int64) error {
	return tx.Do(`UPDATE sso_identities SET factor_setup_at = ? WHERE person_no = ?`, tx.Now(), personNo)
}

func closeFactorSetup(tx *store.Tx, personNo int64) error {
	return tx.Do(`UPDATE sso_identities SET factor_setup_at = NULL WHERE person_no = ?`, personNo)
}

func factorSetupIsOpen(tx store.Reader, identityNo int64) (open bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM sso_identities WHERE identity_no = ? AND factor_setup_at > ? AND factor_setup_at <= ?)`,
		identityNo, tx.Now().Add(-factorSetupAge), tx.Now())
}
