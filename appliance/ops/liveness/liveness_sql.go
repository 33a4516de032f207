package liveness

import (
	"encoding/json"

	"signalbox/store"
)

// putHeartbeat changes a row, because a transaction without a change does not reach the disk.
func putHeartbeat(tx *store.Tx) error {
	return store.SetMetaNumber(tx, "heartbeat_at", tx.Now().UnixMicro())
}

func selectRuns(tx store.Reader) (r runs, err error) {
	var text []byte
	found, err := store.Found(tx.QueryRow(`SELECT value FROM meta WHERE key = 'server_runs'`).Scan(&text))
	if !found {
		return r, err
	}
	err = json.Unmarshal(text, &r)
	return r, err
}

func putRuns(tx *store.Tx, r runs) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`REPLACE INTO meta (key, value) VALUES ('server_runs', ?)`, text)
	return err
}
