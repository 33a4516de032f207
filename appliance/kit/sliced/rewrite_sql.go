package sliced

import (
	"encoding/json"

	"signalbox/store"
)

// selectProgress returns the zero progress if there is none that can be used.
func selectProgress(tx store.Reader, name string) (p progress, err error) {
	var text []byte
	err = tx.QueryRow(`SELECT value FROM meta WHERE key = ?`, name).Scan(&text)
	if err != nil || json.Unmarshal(text, &p) != nil {
		return progress{}, store.NoRowIsZero(err)
	}
	return p, nil
}

func putProgress(tx *store.Tx, name string, p progress) error {
	text, err := json.Marshal(p)
	if err == nil {
		_, err = tx.Exec(`REPLACE INTO meta (key, value) VALUES (?, ?)`, name, text)
	}
	return err
}
