package pruning

import (
	"encoding/json"
	"time"

	"signalbox/appliance/kit/date"
	"signalbox/store"
)

const (
	metaTrustedDate = "trusted_date"
	metaDateState   = "date_state" // the rest of a date.State; version 0.4.0 had none
)

func selectDate(tx store.Reader) (s date.State, err error) {
	var trusted, rest []byte
	err = tx.QueryRow(`SELECT (SELECT value FROM meta WHERE key = ?), (SELECT value FROM meta WHERE key = ?)`,
		metaTrustedDate, metaDateState).Scan(&trusted, &rest)
	if err != nil || trusted == nil {
		return s, err
	}
	if rest != nil {
		if err := store.FromJSON(string(rest), &s); err != nil {
			return s, err
		}
	}
	s.Trusted, err = time.Parse(time.RFC3339, string(trusted))
	return s, err
}

func putDate(tx *store.Tx, s date.State) error {
	trusted := []byte(s.Trusted.Format(time.RFC3339))
	s.Trusted = time.Time{}
	rest, err := json.Marshal(s)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`INSERT INTO meta (key, value) VALUES (?, ?), (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`,
		metaTrustedDate, trusted, metaDateState, rest)
	return err
}
