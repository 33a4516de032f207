package pruning

import (
	"time"

	"signalbox/store"
)

const metaTrustedDate = "trusted_date"

func selectTrustedDate(tx store.Reader) (date time.Time, err error) {
	var value []byte
	err = store.NoRowIsZero(tx.QueryRow(`SELECT value FROM meta WHERE key = ?`, metaTrustedDate).Scan(&value))
	if err != nil || value == nil {
		return date, err
	}
	return time.Parse(time.RFC3339, string(value))
}

func putTrustedDate(tx *store.Tx, date time.Time) error {
	_, err := tx.Exec(`INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`,
		metaTrustedDate, []byte(date.Format(time.RFC3339)))
	return err
}
