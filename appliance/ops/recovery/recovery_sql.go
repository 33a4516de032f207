package recovery

import (
	"encoding/json"

	"signalbox/store"
)

const (
	metaSaved    = "recovery_kit"
	metaSettings = "settings"
)

// LastSaved reads a database of any version.
func LastSaved(tx store.Reader) (s Saved, err error) {
	value, err := selectMeta(tx, metaSaved)
	if err != nil || value == nil {
		return s, err
	}
	err = json.Unmarshal(value, &s)
	return s, err
}

func putSaved(tx *store.Tx, s Saved) error {
	value, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return putMeta(tx, metaSaved, value)
}

func selectMeta(tx store.Reader, key string) (value []byte, err error) {
	err = store.NoRowIsZero(tx.QueryRow(`SELECT value FROM meta WHERE key = ?`, key).Scan(&value))
	return value, err
}

func putMeta(tx *store.Tx, key string, value []byte) error {
	_, err := tx.Exec(`INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`, key, value)
	return err
}
