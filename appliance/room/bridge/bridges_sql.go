package bridge

import (
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

func selectBridges(tx store.Reader) ([]Bridge, error) {
	all, err := store.All(tx, func(row *store.Row) (b Bridge, err error) {
		err = row.Scan(&b.no, &b.ID, &b.Name, &b.Kind, &b.URL, &b.Account.ID, &b.Account.Name, &b.sealed, &b.Enabled, &b.revision,
			&b.Error, &b.FailingSince, &b.CreatedAt, &b.behind)
		return b, err
	}, `SELECT bridge_no, id, name, kind, url, account_id, account_name, sealed, is_enabled, revision, error, failing_since, created_at,
		is_behind FROM bridges ORDER BY name`)
	for i := 0; i < len(all) && err == nil; i++ {
		all[i].Pairs, err = store.All(tx, scanPair, pairColumns+outboxCounts+fromPairs+`WHERE p.bridge_no = ? ORDER BY r.name`, all[i].no)
	}
	return all, err
}

const (
	pairColumns = `SELECT p.pair_no, p.bridge_no, r.room_no, r.id, r.name, r.archived_at IS NOT NULL, p.channel_id, p.channel_name,
		p.is_private, p.members, p.cursor, p.replayed IS NOT NULL, p.is_broken, p.error, p.failing_since, p.created_at, `
	outboxCounts = `(SELECT count(*) FROM bridge_outbox o WHERE o.pair_no = p.pair_no AND rejection = ''),
		(SELECT count(*) FROM bridge_outbox o WHERE o.pair_no = p.pair_no AND rejection > '')`
	fromPairs      = ` FROM bridge_pairs p CROSS JOIN rooms r USING (room_no) `
	uncountedPairs = pairColumns + `0, 0` + fromPairs
)

func scanPair(row *store.Row) (p Pair, err error) {
	c := &p.Channel
	err = row.Scan(&p.no, &p.bridgeNo, &p.Room.No, &p.Room.ID, &p.Room.Name, &p.archived, &c.ID, &c.Name, &c.Private, &c.Members,
		&c.Cursor, &p.replaying, &p.Broken, &p.Error, &p.FailingSince, &p.CreatedAt, &p.Waiting, &p.Rejected)
	return p, err
}

func selectPairOfRoom(tx store.Reader, roomNo int64) (Pair, error) {
	return scanPair(tx.QueryRow(uncountedPairs+`WHERE p.room_no = ?`, roomNo))
}

// selectCurrentPair finds nothing once the bridge has changed, which stops its old connection from acting.
func selectCurrentPair(tx store.Reader, b Bridge, channelID string) (Pair, error) {
	return scanPair(tx.QueryRow(uncountedPairs+`WHERE p.bridge_no = ?1 AND p.channel_id = ?2 AND NOT p.is_broken
		AND (SELECT revision FROM bridges WHERE bridge_no = ?1) = ?3`, b.no, channelID, b.revision))
}

func insertBridge(tx *store.Tx, b Bridge) (int64, error) {
	res, err := tx.Exec(`INSERT INTO bridges (id, name, kind, url, account_id, account_name, sealed, created_at)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?)`, b.ID, b.Name, b.Kind, b.URL, b.Account.ID, b.Account.Name, b.sealed, tx.Now())
	return res.LastInsertID(), err
}

func updateBridge(tx *store.Tx, b Bridge) error {
	err := tx.Do(`UPDATE bridges SET name = ?1, sealed = ?2, is_enabled = ?3, is_behind = is_behind OR NOT ?3, revision = revision + 1
		WHERE bridge_no = ?4`, b.Name, b.sealed, b.Enabled, b.no)
	if err == nil && !b.Enabled { // what is asked meanwhile must not run days later
		err = tx.Do(`UPDATE bridge_pairs SET replayed = coalesce(replayed, 0) WHERE bridge_no = ?`, b.no)
	}
	if err != nil {
		return err
	}
	return invalidateCasts(tx, b.no)
}

func invalidateCasts(tx *store.Tx, bridgeNo int64) error {
	return tx.Do(`UPDATE rooms SET cast_revision = random() WHERE room_no IN (SELECT room_no FROM bridge_pairs WHERE bridge_no = ?)`, bridgeNo)
}

func deleteBridge(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM bridges WHERE bridge_no = ?`, no)
}

func setBridgeError(tx *store.Tx, b Bridge, text string) error {
	return tx.Do(`UPDATE bridges SET error = ?1, failing_since = iif(?1 = '', NULL, coalesce(failing_since, ?2))
		WHERE bridge_no = ?3 AND revision = ?4 AND error <> ?1`, text, tx.Now(), b.no, b.revision)
}

// setBehind does not let the old connection of a changed bridge call it caught up.
func setBehind(tx *store.Tx, b Bridge, behind bool) error {
	return tx.Do(`UPDATE bridges SET is_behind = ?1 WHERE bridge_no = ?2 AND is_behind <> ?1 AND (?1 OR revision = ?3)`,
		behind, b.no, b.revision)
}

func isBehind(tx store.Reader, bridgeNo int64) (behind bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM bridges WHERE bridge_no = ? AND is_behind)`, bridgeNo)
}

func putPair(tx *store.Tx, bridgeNo, roomNo int64, c chat.Channel) error {
	return tx.Do(`INSERT INTO bridge_pairs (bridge_no, room_no, channel_id, channel_name, is_private, members, cursor, created_at)
		VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8) ON CONFLICT DO UPDATE SET channel_name = ?4, is_private = ?5, members = ?6, cursor = ?7,
		replayed = NULL, is_broken = 0, error = '', failing_since = NULL`, bridgeNo, roomNo, c.ID, c.Name, c.Private, c.Members, c.Cursor, tx.Now())
}

// movePair keeps the backlog, which can be in the new channel already only after a restore. Advice belongs to threads of the old one.
func movePair(tx *store.Tx, pairNo int64, channelID string) error {
	if err := tx.Do(`DELETE FROM bridge_outbox WHERE pair_no = ? AND action = 'advise'`, pairNo); err != nil {
		return err
	}
	if err := tx.Do(`UPDATE bridge_outbox SET first_attempt_at = NULL WHERE pair_no = ? AND rejection = ''
		AND pair_no NOT IN (SELECT pair_no FROM bridge_pairs WHERE doubt_until IS NOT NULL)`, pairNo); err != nil {
		return err
	}
	return tx.Do(`UPDATE bridge_pairs SET channel_id = ? WHERE pair_no = ?`, channelID, pairNo)
}

func deletePair(tx *store.Tx, p Pair) error {
	if err := invalidateCasts(tx, p.bridgeNo); err != nil {
		return err
	}
	return tx.Do(`DELETE FROM bridge_pairs WHERE pair_no = ?`, p.no)
}

func setCursor(tx *store.Tx, pairNo int64, cursor string) error {
	return tx.Do(`UPDATE bridge_pairs SET cursor = ?1 WHERE pair_no = ?2 AND ?1 NOT IN ('', cursor)`, cursor, pairNo)
}

func setPairError(tx *store.Tx, pairNo int64, text string) error {
	return tx.Do(`UPDATE bridge_pairs SET error = ?1, failing_since = iif(?1 = '', NULL, coalesce(failing_since, ?2))
		WHERE pair_no = ?3 AND NOT is_broken AND error <> ?1`, text, tx.Now(), pairNo)
}

func breakPair(tx *store.Tx, pairNo int64, reason string) error {
	return tx.Do(`UPDATE bridge_pairs SET is_broken = 1, error = ?, failing_since = coalesce(failing_since, ?) WHERE pair_no = ?`,
		reason, tx.Now(), pairNo)
}

// noteArchived reports whether the channel has yet to be notified that its room is archived.
func noteArchived(tx *store.Tx, pairNo int64) (bool, error) {
	res, err := tx.Exec(`UPDATE bridge_pairs AS p SET archive_noted = r.archived_at FROM rooms r
		WHERE p.pair_no = ? AND r.room_no = p.room_no AND p.archive_noted IS NOT r.archived_at`, pairNo)
	return res.RowsAffected() > 0, err
}

// swapEpoch reports whether the database has another epoch than at the last start.
func swapEpoch(tx *store.Tx, epoch string) (bool, error) {
	res, err := tx.Exec(`INSERT INTO meta (key, value) VALUES ('bridge_epoch', ?1)
		ON CONFLICT DO UPDATE SET value = ?1 WHERE value <> ?1`, []byte(epoch))
	return res.RowsAffected() > 0, err
}

func markAllInDoubt(tx *store.Tx, until time.Time) error {
	err := tx.Do(`UPDATE bridge_pairs AS p SET replayed = coalesce(replayed, 0), doubt_until = ?,
		doubt_since = (SELECT created_at FROM room_items i WHERE i.room_no = p.room_no ORDER BY position DESC LIMIT 1)`, until)
	if err != nil {
		return err
	}
	if err := tx.Do(`DELETE FROM bridge_link_codes`); err != nil {
		return err
	}
	return tx.Do(`UPDATE bridge_outbox SET first_attempt_at = created_at WHERE first_attempt_at IS NULL`)
}

func countReplayed(tx *store.Tx, pairNo int64) error {
	return tx.Do(`UPDATE bridge_pairs SET replayed = replayed + 1 WHERE pair_no = ? AND replayed IS NOT NULL`, pairNo)
}

// wasRestored reports whether the pair has ever been through a restore or a takeover.
func wasRestored(tx store.Reader, pairNo int64) (restored bool, err error) {
	return store.Scalar[bool](tx, `SELECT doubt_until IS NOT NULL FROM bridge_pairs WHERE pair_no = ?`, pairNo)
}

func endReplay(tx *store.Tx, pairNo int64) (replayed int, err error) {
	if err := tx.QueryRow(`SELECT replayed FROM bridge_pairs WHERE pair_no = ?`, pairNo).Scan(&replayed); err != nil {
		return 0, err
	}
	return replayed, tx.Do(`UPDATE bridge_pairs SET replayed = NULL WHERE pair_no = ?`, pairNo)
}

func selectAgents(tx store.Reader, by room.Actor, bridgeNo int64) ([]Agent, error) {
	return store.All(tx, func(row *store.Row) (a Agent, err error) {
		err = row.Scan(&a.ID, &a.Name)
		return a, err
	}, `SELECT a.id, a.name FROM bridge_agents b CROSS JOIN room_agents a USING (room_agent_no)
		WHERE b.bridge_no = ? AND `+room.AgentVisibleSQL+` ORDER BY a.name`, bridgeNo, by.Guest, by.OwnerNo)
}

func setAllowed(tx *store.Tx, bridgeNo, agentNo int64, allow bool) error {
	query := `DELETE FROM bridge_agents WHERE bridge_no = ? AND room_agent_no = ?`
	if allow {
		query = `INSERT OR IGNORE INTO bridge_agents (bridge_no, room_agent_no) VALUES (?, ?)`
	}
	if err := tx.Do(query, bridgeNo, agentNo); err != nil {
		return err
	}
	return invalidateCasts(tx, bridgeNo)
}

func selectGrants(tx store.Reader, roomNo int64) ([]Grant, error) {
	return store.All(tx, func(row *store.Row) (g Grant, err error) {
		err = row.Scan(&g.Agent, &g.Project)
		return g, err
	}, `SELECT a.name, coalesce(p.slug, '') FROM room_grants g CROSS JOIN room_agents a USING (room_agent_no)
		LEFT JOIN projects p USING (project_no) WHERE g.room_no = ? ORDER BY 1, 2`, roomNo)
}
