package timeline

import "signalbox/store"

// The key of a note in table meta is this prefix and then its value, the JSON array [agent, thread].
const (
	restoredPrefix = `'rooms_restored_mention:'`
	isRestoredKey  = `key GLOB 'rooms_restored_mention:*'`
)

func selectAllMentions(tx store.Reader) ([]queuedMention, error) {
	return store.All(tx, scanMention, mentionColumns+fromMentions)
}

func insertRestoredMention(tx *store.Tx, m queuedMention) error {
	return tx.Do(`INSERT OR IGNORE INTO meta (key, value)
		VALUES (`+restoredPrefix+` || json_array(?1, ?2), CAST(json_array(?1, ?2) AS BLOB))`, m.agentNo, m.thread.no)
}

// selectRestoredMentions fills in only what a notice needs.
func selectRestoredMentions(tx store.Reader) ([]queuedMention, error) {
	return store.All(tx, func(row *store.Row) (m queuedMention, err error) {
		err = row.Scan(&m.agentName, &m.roomNo, &m.thread.no, &m.thread.id)
		return m, err
	}, `SELECT a.name, t.room_no, t.item_no, t.id FROM meta
		CROSS JOIN room_agents a ON a.room_agent_no = CAST(value AS TEXT) ->> 0
		CROSS JOIN room_items t ON t.item_no = CAST(value AS TEXT) ->> 1
		CROSS JOIN rooms r ON r.room_no = t.room_no
		WHERE `+isRestoredKey+` AND r.deleted_at IS NULL ORDER BY t.item_no, a.room_agent_no`)
}

func deleteRestoredMentions(tx *store.Tx) error {
	return tx.Do(`DELETE FROM meta WHERE ` + isRestoredKey)
}
