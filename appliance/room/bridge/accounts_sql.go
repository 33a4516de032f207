package bridge

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

// accountsInRoom takes the room as ?1.
const accountsInRoom = `SELECT a.account_no, a.id, a.external_id, a.name, a.guest_name, u.id, coalesce(u.name, ''), u.disabled_at IS NOT NULL,
	m.person_no IS NOT NULL AND u.disabled_at IS NULL FROM bridge_pairs p CROSS JOIN bridge_accounts a USING (bridge_no)
	LEFT JOIN people u ON u.person_no = a.person_no LEFT JOIN room_people m ON m.room_no = ?1 AND m.person_no = a.person_no
	WHERE p.room_no = ?1 AND `

func scanAccount(row *store.Row) (a account, err error) {
	err = row.Scan(&a.no, &a.id, &a.externalID, &a.name, &a.guestName, &a.userID, &a.userName, &a.userDisabled, &a.actsAsUser)
	return a, err
}

func selectAccount(tx store.Reader, roomNo int64, externalID string) (account, error) {
	return scanAccount(tx.QueryRow(accountsInRoom+`a.external_id = ?2`, roomNo, externalID))
}

// selectParticipants lists the accounts of a room's users and guests.
func selectParticipants(tx store.Reader, roomNo int64) ([]account, error) {
	return store.All(tx, scanAccount, accountsInRoom+`(m.person_no IS NOT NULL
		OR a.account_no IN (SELECT account_no FROM bridge_guests WHERE room_no = ?1)) ORDER BY a.account_no`, roomNo)
}

// selectLocalNames lists the names by which the room's users and agents are mentioned.
func selectLocalNames(tx store.Reader, roomNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT name FROM room_people JOIN people USING (person_no) WHERE room_no = ?1
		UNION ALL SELECT name FROM room_members JOIN room_agents USING (room_agent_no) WHERE room_no = ?1
		UNION ALL SELECT alias FROM room_members WHERE room_no = ?1 AND alias IS NOT NULL`, roomNo)
}

func selectChannelsOf(tx store.Reader, personNo int64) ([]userChannel, error) {
	return store.All(tx, func(row *store.Row) (c userChannel, err error) {
		err = row.Scan(&c.roomID, &c.roomName, &c.name, &c.kind, &c.accounts)
		return c, err
	}, `SELECT r.id, r.name, p.channel_name, b.kind, (SELECT coalesce(group_concat(a.external_id, ' and '), '') FROM bridge_accounts a
		WHERE a.bridge_no = p.bridge_no AND a.person_no = ?1) AS accounts FROM bridge_pairs p CROSS JOIN rooms r USING (room_no)
		CROSS JOIN bridges b USING (bridge_no)
		WHERE accounts <> '' OR EXISTS (SELECT 1 FROM room_people m WHERE m.room_no = p.room_no AND m.person_no = ?1) ORDER BY r.name`, personNo)
}

func putAccount(tx *store.Tx, bridgeNo int64, u chat.User, guestName string) error {
	return tx.Do(`INSERT INTO bridge_accounts (id, bridge_no, external_id, name, guest_name) VALUES (?1, ?2, ?3, ?4, ?5)
		ON CONFLICT DO UPDATE SET name = ?4, guest_name = ?5 WHERE name <> ?4`, uuid.New(), bridgeNo, u.ID, u.Name, guestName)
}

// setGuest records whether an account is in the room as a guest.
func setGuest(tx *store.Tx, roomNo, accountNo int64, isGuest bool) error {
	if isGuest {
		return tx.Do(`INSERT OR IGNORE INTO bridge_guests (room_no, account_no) VALUES (?, ?)`, roomNo, accountNo)
	}
	return tx.Do(`DELETE FROM bridge_guests WHERE room_no = ? AND account_no = ?`, roomNo, accountNo)
}

// markAdvised reports whether the advice is new for its thread or message, and within the account's limit.
func markAdvised(tx *store.Tx, accountNo int64, rootID, advice string, limit int) (due bool, err error) {
	err = tx.Do(`DELETE FROM bridge_advice WHERE account_no = ? AND created_at <= ?`, accountNo, tx.Now().Add(-advicePeriod))
	if err != nil {
		return false, err
	}
	res, err := tx.Exec(`INSERT OR IGNORE INTO bridge_advice (account_no, root_id, advice, created_at) SELECT ?1, ?2, ?3, ?4
		WHERE (SELECT count(*) FROM bridge_advice WHERE account_no = ?1) < ?5`, accountNo, rootID, advice, tx.Now(), limit)
	return res.RowsAffected() > 0, err
}

func putCode(tx *store.Tx, bridgeNo, personNo int64, hash string, expires time.Time) error {
	return tx.Do(`REPLACE INTO bridge_link_codes (bridge_no, person_no, code_hash, expires_at) VALUES (?, ?, ?, ?)`,
		bridgeNo, personNo, hash, expires)
}

// claimCode spends a code, and returns the name of its user. It replaces the account's earlier claim.
func claimCode(tx *store.Tx, bridgeNo, accountNo int64, hash string) (user string, err error) {
	err = tx.QueryRow(`SELECT u.name FROM bridge_link_codes c JOIN people u USING (person_no)
		WHERE c.bridge_no = ? AND c.code_hash = ? AND c.account_no IS NULL AND c.expires_at > ?`, bridgeNo, hash, tx.Now()).Scan(&user)
	if err != nil {
		return "", err
	}
	return user, tx.Do(`UPDATE OR REPLACE bridge_link_codes SET account_no = ?, expires_at = ? WHERE bridge_no = ? AND code_hash = ?`,
		accountNo, tx.Now().Add(linkLifetime), bridgeNo, hash)
}

func deleteUnclaimedCode(tx *store.Tx, hash string) error {
	return tx.Do(`DELETE FROM bridge_link_codes WHERE code_hash = ? AND account_no IS NULL`, hash)
}

// setLink links an account, or with personNo 0 unlinks it. Its claim and its time as a guest end.
func setLink(tx *store.Tx, accountNo, personNo int64) error {
	if err := tx.Do(`DELETE FROM bridge_link_codes WHERE account_no = ?`, accountNo); err != nil {
		return err
	}
	if err := tx.Do(`DELETE FROM bridge_guests WHERE account_no = ?`, accountNo); err != nil {
		return err
	}
	return tx.Do(`UPDATE bridge_accounts SET person_no = nullif(?1, 0), linked_at = iif(?1, ?2, NULL) WHERE account_no = ?3`,
		personNo, tx.Now(), accountNo)
}

func selectLinks(tx store.Reader, user uuid.UUID, everybody bool) ([]Link, error) {
	return store.All(tx, func(row *store.Row) (l Link, err error) {
		err = row.Scan(&l.accountNo, &l.ID, &l.BridgeID, &l.BridgeName, &l.Account.ID, &l.Account.Name, &l.UserID, &l.UserName,
			&l.Confirmed, &l.LinkedAt)
		return l, err
	}, `SELECT a.account_no, a.id, b.id, b.name, a.external_id, a.name, u.id, u.name, a.person_no IS NOT NULL, a.linked_at
		FROM bridge_accounts a JOIN bridges b USING (bridge_no) LEFT JOIN bridge_link_codes c ON c.account_no = a.account_no AND c.expires_at > ?
		JOIN people u ON u.person_no = coalesce(a.person_no, c.person_no) WHERE ? OR u.id = ? ORDER BY b.name, u.name, a.account_no`,
		tx.Now(), everybody, user)
}
