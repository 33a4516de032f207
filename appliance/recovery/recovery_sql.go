package recovery

import (
	"encoding/json"

	"signalbox/store"
)

const metaSaved = "recovery_kit"

// LastSaved reads a database of any version.
func LastSaved(tx store.Reader) (s Saved, err error) {
	var value []byte
	if err := store.NoRowIsZero(tx.QueryRow(`SELECT value FROM meta WHERE key = ?`, metaSaved).Scan(&value)); err != nil || value == nil {
		return s, err
	}
	err = json.Unmarshal(value, &s)
	return s, err
}

func putSaved(tx *store.Tx, s Saved) error {
	value, err := json.Marshal(s)
	if err == nil {
		_, err = tx.Exec(`INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`, metaSaved, value)
	}
	return err
}
