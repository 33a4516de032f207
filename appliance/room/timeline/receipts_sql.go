package timeline

import (
	"strconv"
	"strings"

	"signalbox/store"
)

// An agent's receipts are one JSON array in table meta, under this prefix and the agent's number. They are few and short-lived.
const receiptsPrefix = "rooms_receipts:"

func receiptsKey(agentNo int64) string { return receiptsPrefix + strconv.FormatInt(agentNo, 10) }

func selectReceipts(tx store.Reader, agentNo int64) (receipts []receipt, err error) {
	var list string
	found, err := store.Found(tx.QueryRow(`SELECT CAST(value AS TEXT) FROM meta WHERE key = ?`, receiptsKey(agentNo)).Scan(&list))
	if err != nil || !found {
		return nil, err
	}
	err = store.FromJSON(list, &receipts)
	return receipts, err
}

func selectAllReceipts(tx store.Reader) (map[int64][]receipt, error) {
	keys, err := store.Column[string](tx, `SELECT key FROM meta WHERE key GLOB '`+receiptsPrefix+`*'`)
	if err != nil {
		return nil, err
	}
	byAgent := map[int64][]receipt{}
	for _, key := range keys {
		agentNo, err := strconv.ParseInt(strings.TrimPrefix(key, receiptsPrefix), 10, 64)
		if err != nil {
			return nil, err
		}
		if byAgent[agentNo], err = selectReceipts(tx, agentNo); err != nil {
			return nil, err
		}
	}
	return byAgent, nil
}

func storeReceipts(tx *store.Tx, agentNo int64, receipts []receipt) error {
	if len(receipts) == 0 {
		_, err := tx.Exec(`DELETE FROM meta WHERE key = ?`, receiptsKey(agentNo))
		return err
	}
	list, err := store.JSONText(receipts)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`INSERT INTO meta (key, value) VALUES (?, CAST(? AS BLOB)) ON CONFLICT DO UPDATE SET value = excluded.value`,
		receiptsKey(agentNo), list)
	return err
}

func changeReceipts(tx *store.Tx, agentNo int64, change func([]receipt) []receipt) error {
	receipts, err := selectReceipts(tx, agentNo)
	if err != nil || len(receipts) == 0 {
		return err
	}
	return storeReceipts(tx, agentNo, change(receipts))
}

// locateReceipt fills in the room and thread of the receipt's message.
func locateReceipt(tx store.Reader, r *receipt) (found bool, err error) {
	return store.Found(tx.QueryRow(`SELECT room_no, coalesce(thread_root_no, item_no) FROM room_items WHERE item_no = ?`, r.ItemNo).
		Scan(&r.RoomNo, &r.ThreadNo))
}

// selectAwaitedMention fills in only what a notice needs. Nobody awaits a deleted message or an agent that has left the room, and a
// run reports its own outcome.
func selectAwaitedMention(tx store.Reader, agentNo, itemNo int64) (m queuedMention, awaited bool, err error) {
	awaited, err = store.Found(tx.QueryRow(`SELECT a.name, t.room_no, t.item_no, t.id FROM room_items i
		CROSS JOIN room_items t ON t.item_no = coalesce(i.thread_root_no, i.item_no)
		CROSS JOIN rooms r ON r.room_no = i.room_no
		CROSS JOIN room_agents a ON a.room_agent_no = ?1
		WHERE i.item_no = ?2 AND i.deleted_at IS NULL AND r.deleted_at IS NULL
			AND EXISTS (SELECT 1 FROM room_members WHERE room_no = i.room_no AND room_agent_no = ?1)
			AND NOT EXISTS (SELECT 1 FROM room_runs WHERE item_no = ?2 AND room_agent_no = ?1)`, agentNo, itemNo).
		Scan(&m.agentName, &m.roomNo, &m.thread.no, &m.thread.id))
	return m, awaited, err
}
